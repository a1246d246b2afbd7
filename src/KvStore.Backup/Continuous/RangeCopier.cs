using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Continuous;

/// <summary>Puts a range's writes into a segment in whole revisions, so that it can be broken off anywhere.</summary>
/// <param name="saved">What the segment before has.</param>
/// <param name="lines">The segment's.</param>
/// <param name="leases">Gets those that the writes name.</param>
internal sealed class RangeCopier(LogRange saved, JsonLines lines, HashSet<KvLeaseId> leases)
{
    /// <summary>Of one revision, which is not known to be whole.</summary>
    private readonly List<KvChange> _open = [];

    /// <summary>What is in the lines.</summary>
    public LogRange Range { get; private set; } = saved with { After = saved.Through };

    public long Writes { get; private set; }

    public long Bytes { get; private set; }

    /// <exception cref="KvBackupException">A revision was left out.</exception>
    public void Add(KvChange change)
    {
        if (_open is [var first, ..] && first.Entry.ModRevision != change.Entry.ModRevision) Close();
        RequireSaved(change.Entry.ModRevision - 1);
        _open.Add(change);
    }

    /// <summary>All up to the mark was added.</summary>
    /// <exception cref="KvBackupException">A revision was left out.</exception>
    public void End(KvHistoryMark mark)
    {
        if (_open.Count > 0) Close();
        RequireSaved(mark.Revision);
        Range = Range with { Second = mark.Second };
    }

    private void Close()
    {
        foreach (var change in _open)
        {
            SegmentLines.Write(lines, Range.Range, change);
            if (!change.Entry.Lease.IsNone) leases.Add(change.Entry.Lease);
            Bytes += change.Entry.Key.Length + change.Entry.Value.Length;
        }
        Writes += _open.Count;
        Range = Range with { Through = _open[0].Entry.ModRevision, Second = _open[0].Second };
        _open.Clear();
    }

    /// <summary>Each revision has a write, so a gap shows.</summary>
    private void RequireSaved(ulong revision)
    {
        if (revision != Range.Through)
            throw new KvBackupException(KvBackupError.Failed,
                $"range {Range.Range} goes on after revision {revision} instead of {Range.Through}: no gap is saved");
    }
}
