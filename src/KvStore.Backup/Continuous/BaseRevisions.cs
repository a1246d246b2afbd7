using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Continuous;

/// <summary>The revisions at which a full backup has read the keys of one range of a log segment.</summary>
/// <param name="keyspace">The keyspace of the segment's range.</param>
/// <param name="overlapping">
/// The ranges of the full backup that have those keys, in key order. A backup of format 1 has none for a range that was
/// created later. A recovery window contains such a range only after the log has reached the backup.
/// </param>
internal sealed class BaseRevisions(string keyspace, IEnumerable<BackupRange> overlapping)
{
    private readonly (byte[] Start, ulong Revision)[] _parts =
        [.. overlapping.Select(range => (Convert.FromHexString(range.Keys?.Start ?? ""), range.Revision))];

    public string Keyspace => keyspace;

    public ulong Of(KvBytes key)
    {
        for (var i = _parts.Length - 1; i >= 0; i--)
            if (key.Span.SequenceCompareTo(_parts[i].Start) >= 0) return _parts[i].Revision;
        return 0;
    }
}
