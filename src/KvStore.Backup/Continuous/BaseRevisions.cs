using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Continuous;

/// <summary>The revisions at which a full backup has read the keys of one range of a log segment.</summary>
/// <param name="keyspace">The keyspace of the segment's range.</param>
/// <param name="overlapping">The ranges of the full backup that contain those keys, in key order. The list is empty if
/// the backup has format 1 and the segment's range was created after the backup. That happens only in segments written
/// after the log has caught up with the full backup.</param>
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
