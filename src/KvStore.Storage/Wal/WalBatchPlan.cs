using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>
/// Validates a batch before any of it is written. A large batch is written in several parts, each with its own sync.
/// This class collects the updates to the entry locations for the part that is being encoded, and applies them once
/// that part is synced.
/// </summary>
internal sealed class WalBatchPlan
{
    private readonly Dictionary<GroupId, Bounds> _bounds = [];
    private readonly HashSet<GroupId> _removed = [];
    private readonly List<Step> _steps = [];

    /// <summary>The compaction point and the last entry that a group will have.</summary>
    private readonly record struct Bounds(LogIndex Compacted, LogIndex Last);

    private readonly record struct Step(WalRecordKind Kind, GroupId Group, LogIndex Index, Term Term, int Offset,
        int Bytes);

    public bool IsRemoved(GroupId group) => _removed.Contains(group);

    /// <exception cref="InvariantViolationException">Entries leave a gap or replace compacted entries, so the caller's
    /// view of the log is wrong.</exception>
    public void Check(WalBatch batch, SortedDictionary<GroupId, GroupLogIndex> groups)
    {
        _bounds.Clear();
        _removed.Clear();
        foreach (WalRecord record in batch.Records)
        {
            if (!_bounds.TryGetValue(record.Group, out Bounds known)
                && groups.TryGetValue(record.Group, out GroupLogIndex? log))
                known = new Bounds(log.CompactedIndex, log.LastIndex);
            _bounds[record.Group] = After(record, known);
            if (record.Kind == WalRecordKind.Removed) _removed.Add(record.Group);
        }
    }

    public void Begin() => _steps.Clear();

    public void AddEntry(GroupId group, Entry entry, int offset, int bytes) =>
        _steps.Add(new Step(WalRecordKind.Entries, group, entry.Index, entry.Term, offset, bytes));

    public void AddMark(WalRecord record) =>
        _steps.Add(new Step(record.Kind, record.Group, record.Index, record.Term, 0, 0));

    /// <summary>
    /// Updates the groups' entry locations after the part was synced at offset <paramref name="start"/> of the segment.
    /// Returns true if a segment may have become unused.
    /// </summary>
    public bool ApplyTo(SortedDictionary<GroupId, GroupLogIndex> groups, uint segment, long start)
    {
        bool mayFree = false;
        GroupLogIndex? log = null;
        foreach (Step step in _steps)
        {
            if (step.Kind == WalRecordKind.Removed)
            {
                groups.Remove(step.Group);
                log = null;
                mayFree = true;
                continue;
            }
            if ((log is null || log.Group != step.Group) && !groups.TryGetValue(step.Group, out log))
                groups.Add(step.Group, log = new GroupLogIndex(step.Group));
            mayFree |= step.Kind != WalRecordKind.Entries || log.IsEmpty || step.Index <= log.FirstIndex;
            Apply(step, log, segment, start);
        }
        return mayFree;
    }

    private static void Apply(Step step, GroupLogIndex log, uint segment, long start)
    {
        if (step.Kind == WalRecordKind.Entries)
            log.Append(step.Index, step.Term,
                new EntryLocation(segment, checked((uint)(start + step.Offset)), step.Bytes));
        else if (step.Kind == WalRecordKind.Reset) log.Reset(step.Index, step.Term);
        else log.Compact(step.Index, step.Term);
    }

    private static Bounds After(WalRecord record, Bounds known)
    {
        switch (record.Kind)
        {
            case WalRecordKind.Entries:
                if (record.Entries.Count == 0) return known;
                LogIndex first = record.Entries[0].Index;
                Invariant.That(first > known.Compacted && first <= known.Last.Next);
                for (int i = 1; i < record.Entries.Count;
                     i++)
                    Invariant.That(record.Entries[i].Index == first + (ulong)i);
                return known with { Last = first + (ulong)(record.Entries.Count - 1) };
            case WalRecordKind.Compacted:
                return record.Index <= known.Compacted
                    ? known : new Bounds(record.Index, LogIndex.Max(known.Last, record.Index));
            case WalRecordKind.Reset:
                return new Bounds(record.Index, record.Index);
            case WalRecordKind.Removed:
                return default;
            default:
                throw new ArgumentException($"a batch cannot hold a {record.Kind} record: the WAL writes it by itself",
                    nameof(record));
        }
    }
}
