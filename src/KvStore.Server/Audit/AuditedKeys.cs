using System.Net;
using System.Text;
using KvStore.Server.Access;

namespace KvStore.Server.Audit;

/// <summary>The prefixes, in any keyspace, whose reads and writes are audited.</summary>
/// <param name="setting">The value of <see cref="Configuration.KvStoreServerOptions.AuditPrefixes"/>.</param>
internal sealed class AuditedKeys(string setting)
{
    private readonly byte[][] _prefixes =
        [.. setting.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Select(BytesOf)];

    public bool IsEmpty => _prefixes.Length == 0;

    /// <summary>Whether the key, or any possible key in the interval, starts with an audited prefix.</summary>
    public bool Touches(KeyAccess access)
    {
        var start = access.Key.Span;
        foreach (var prefix in _prefixes)
        {
            if (start.StartsWith(prefix)) return true;
            if (access.End is { } end && start.SequenceCompareTo(prefix) < 0
                && (end.IsEmpty || end.Span.SequenceCompareTo(prefix) > 0))
                return true;
        }

        return false;
    }

    private static byte[] BytesOf(string prefix)
    {
        // The URL decoder would turn an unescaped plus sign into a space.
        var escaped = Encoding.UTF8.GetBytes(prefix.TrimEnd('*').Replace("+", "%2B", StringComparison.Ordinal));
        return WebUtility.UrlDecodeToBytes(escaped, 0, escaped.Length);
    }
}
