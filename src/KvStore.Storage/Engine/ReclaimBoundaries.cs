namespace KvStore.Storage.Engine;

/// <summary>
/// Records where a store's log ended at each checkpoint, so that a reclaim pass covers only the part that can contain
/// dead records. Records are appended in revision order, and a record is dead only if it was superseded at a revision
/// that has been dropped. A pass over the newer log would only copy live records
/// (docs/internals/decisions/record-store.md).
/// </summary>
internal sealed class ReclaimBoundaries
{
    /// <summary>
    /// The marks, oldest first. The list is also the lock that guards it. No mark may precede a copy that a pass has
    /// made. Otherwise, the next pass could end between a tombstone and a copy of the deleted record, and the key would
    /// reappear (docs/internals/decisions/record-store.md, rule 2).
    /// </summary>
    private readonly List<ReclaimBoundary> _marks = [];

    public sealed record ReclaimBoundary(long End, Dictionary<RangeIncarnation, Revision> Revisions)
    {
        /// <summary>Whether the mark's checkpoint has completed. A pass may end only at a durable mark.</summary>
        public bool IsDurable { get; set; }
    }

    /// <summary>Marks the end of the log. The apply thread calls it when it starts a checkpoint.</summary>
    public ReclaimBoundary Add(IRecordStore records, IEnumerable<RangeStore> ranges)
    {
        var revisions = ranges.ToDictionary(range => range.Incarnation, range => range.Revision);
        lock (_marks)
        {
            // The log's end is read under the lock. Otherwise, a pass could copy records and clear the marks before
            // this mark is added.
            _marks.Add(new ReclaimBoundary(records.LogEnd, revisions));
            return _marks[^1];
        }
    }

    /// <summary>Keeps the mark if its checkpoint has completed, and removes it otherwise.</summary>
    public void Settle(ReclaimBoundary mark, bool isDurable)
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
                    range => Distance(mark.Revisions.GetValueOrDefault(range.Range.Incarnation), range.Dropped)))?.End;
    }

    /// <summary>Removes the marks up to the log's new begin address.</summary>
    public void ForgetThrough(long begin)
    {
        lock (_marks) _marks.RemoveAll(mark => mark.End <= begin);
    }

    /// <summary>
    /// Removes all marks after a pass has copied records, because only marks after the copies are valid.
    /// </summary>
    public void Clear()
    {
        lock (_marks) _marks.Clear();
    }

    private static long Distance(Revision one, Revision other) => Math.Abs((long)one.Value - (long)other.Value);
}
