using System.Globalization;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Orleans.Internal;

/// <summary>An Orleans ETag is the revision of a key's latest write. A missing key has revision 0.</summary>
internal static class ETag
{
    /// <summary>
    /// The revision that stands for an ETag from another provider. The cluster never reaches it, so such an ETag never
    /// matches.
    /// </summary>
    private const ulong NoRevision = long.MaxValue;

    public static string Of(ulong revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>
    /// Returns the condition for an ETag. A null or empty ETag matches only a missing key, and an ETag from another
    /// provider never matches.
    /// </summary>
    public static KvCompare Matches(KvBytes key, string? etag) => KvCompare.ModRevision(key).EqualTo(RevisionOf(etag));

    private static ulong RevisionOf(string? etag)
    {
        if (string.IsNullOrEmpty(etag)) return 0;
        return ulong.TryParse(etag, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
            ? revision : NoRevision;
    }
}
