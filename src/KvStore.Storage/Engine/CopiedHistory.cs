namespace KvStore.Storage.Engine;

/// <summary>
/// Remembers which history the steps of a <see cref="LogSweep"/> may have copied. A step can copy a deleted value to a
/// place behind its tombstone, as long as the deletion has not been compacted. If the tombstone left the log before
/// that copy, the key would reappear at the next start.
/// </summary>
internal sealed class CopiedHistory
{
    /// <summary>
    /// Oldest first. The copies before <c>End</c> include no value that was deleted at or before <c>Dropped</c>.
    /// </summary>
    private readonly Queue<(long End, RangeIncarnation Incarnation, Revision Dropped)> _steps = new();

    /// <param name="end">The end of the log after the step.</param>
    /// <param name="ranges">Each range with the revision up to which it had dropped its history before the step.
    /// </param>
    public void Add(long end, IEnumerable<(RangeStore Range, Revision Dropped)> ranges)
    {
        foreach (var (range, dropped) in ranges)
        {
            _steps.Enqueue((end, range.Incarnation, dropped));
            foreach (var ancestor in range.Description.Lineage) _steps.Enqueue((end, ancestor.Incarnation, dropped));
        }
    }

    /// <summary>
    /// Returns the revision up to which the compacted tombstones of each range incarnation hide no copy. An incarnation
    /// without copies is missing, and all of its compacted tombstones may be dropped.
    /// </summary>
    public Dictionary<RangeIncarnation, Revision> DroppableTombstones(long logStart)
    {
        while (_steps.TryPeek(out var oldest) && oldest.End <= logStart) _steps.Dequeue();
        return _steps.GroupBy(step => step.Incarnation, step => step.Dropped)
            .ToDictionary(steps => steps.Key, steps => steps.MinBy(dropped => dropped.Value));
    }
}
