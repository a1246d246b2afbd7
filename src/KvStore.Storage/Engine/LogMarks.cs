namespace KvStore.Storage.Engine;

/// <summary>
/// Where a store's log ended at its checkpoints, so that a reclaim pass goes no further than what can be dead: records
/// are appended in the order of their revisions, and only those superseded at a revision that was dropped are. What is
/// newer would be copied for nothing (docs/internals/decisions/record-store.md).
/// </summary>
internal sealed class LogMarks
{
    /// <summary>
    /// Oldest first. Guarded by itself. None lies before a copy that a pass has made: the next pass would end between a
    /// tombstone and a copy of what it deletes, and bring the key back (docs/internals/decisions/record-store.md, rule
    /// 2).
    /// </summary>
    private readonly List<Mark> _marks = [];

    public sealed record Mark(long End, Dictionary<Stay, Revision> Revisions)
    {
        /// <summary>Whether its checkpoint has completed. Only then can a pass end here.</summary>
        public bool IsDurable { get; set; }
    }

    /// <summary>Marks the end of the log. The apply thread calls it at the cut of a checkpoint.</summary>
    public Mark Add(IRecordStore records, IEnumerable<RangeStore> ranges)
    {
        var revisions = ranges.ToDictionary(range => range.Stay, range => range.Revision);
        lock (_marks)
        {
            // Otherwise, a pass could copy records and clear the marks between reading the end and adding the mark.
            _marks.Add(new Mark(records.LogEnd, revisions));
            return _marks[^1];
        }
    }

    /// <summary>Keeps the mark if its checkpoint has completed, and removes it otherwise.</summary>
    public void Settle(Mark mark, bool isDurable)
    {
        lock (_marks)
        {
            if (isDurable) mark.IsDurable = true;
            else _marks.Remove(mark);
        }
    }

    /// <summary>Returns the durable mark nearest to the compaction revisions, or null. The newest wins a tie.</summary>
    public long? Nearest(IReadOnlyCollection<(RangeStore Range, Revision Dropped)> ranges)
    {
        lock (_marks)
            return _marks.Where(mark => mark.IsDurable).Reverse().MinBy(
                mark => ranges.Sum(
                    range => Distance(mark.Revisions.GetValueOrDefault(range.Range.Stay), range.Dropped)))?.End;
    }

    /// <summary>The log begins there now.</summary>
    public void ForgetThrough(long begin)
    {
        lock (_marks) _marks.RemoveAll(mark => mark.End <= begin);
    }

    /// <summary>A pass has made copies: only marks behind them count.</summary>
    public void Clear()
    {
        lock (_marks) _marks.Clear();
    }

    private static long Distance(Revision one, Revision other) => Math.Abs((long)one.Value - (long)other.Value);
}
