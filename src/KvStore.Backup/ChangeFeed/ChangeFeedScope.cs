using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Restores;
using KvStore.Client;

namespace KvStore.Backup.ChangeFeed;

/// <summary>The keys whose changes a feed returns.</summary>
/// <param name="Keyspace">The name of the keyspace.</param>
/// <param name="KeyspaceId">Distinguishes the keyspace from others that have had the same name.</param>
/// <param name="Prefix">The prefix of the keys.</param>
internal sealed record ChangeFeedScope(string Keyspace, ulong KeyspaceId, KvBytes Prefix)
{
    private readonly RangeBounds _bounds =
        new(Convert.ToHexStringLower(Prefix.Span), Convert.ToHexStringLower(KvRange.Prefix(Prefix).End.Span));

    public string Digest { get; } = SavedPosition.DigestOf($"{Convert.ToHexStringLower(Prefix.Span)} {Keyspace}");

    /// <summary>Whether the keyspace exists in a segment.</summary>
    public bool IsIn(SegmentManifest segment) => segment.Ranges.Exists(IsOwn);

    public bool IsOwn(IStoredRange range) => range.KeyspaceId == KeyspaceId && range.Keyspace == Keyspace;

    public bool Overlaps(IStoredRange range) => IsOwn(range) && range.Keys?.Overlaps(_bounds) != false;

    /// <summary>Index entries are never saved, so restores write the only internal keys.</summary>
    public bool Includes(KvBytes key) =>
        key.Span.StartsWith(Prefix.Span) && !IsRestoreMarker(key.Span) && !RestoreProgress.IsRecord(key);

    private bool IsRestoreMarker(ReadOnlySpan<byte> key) =>
        Keyspace == "system" && (key.SequenceEqual("restore"u8) || key.StartsWith("restore/"u8));
}
