using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <summary>A key or a prefix in a report.</summary>
/// <param name="Key">Null if the caller may not read it.</param>
internal sealed record ReportedKeyView(string Keyspace, byte[]? Key, bool IsTruncated)
{
    public static ReportedKeyView Of(ReportedKey key) =>
        new(key.Keyspace, key.Hidden ? null : key.Key.ToByteArray(), key.Hash != 0);
}
