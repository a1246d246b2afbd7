namespace KvStore.Storage.Engine;

/// <summary>
/// Tracks which old versions the steps of a <see cref="LogSweep"/> may have copied to the end of the record log. Until
/// a deletion is compacted, the deleted value is still readable, so a step can copy it to a position after its
/// tombstone. That tombstone must then be kept as long as the copy, or the key would reappear at the next startup.
/// </summary>
internal sealed class CopiedHistory
{
    /// <summary>
    /// The steps that have copied records, oldest first. A step's copies lie before <c>End</c>, and include no value
    /// that was deleted at or before <c>Dropped</c>.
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
    /// Returns, for each range incarnation, the revision up to which compacted tombstones may be dropped, because no
    /// copy of the values that they deleted remains in the log. An incarnation without copies is omitted, and all of
    /// its compacted tombstones may be dropped.
    /// </summary>
    public Dictionary<RangeIncarnation, Revision> DroppableTombstones(long logStart)
    {
        while (_steps.TryPeek(out var oldest) && oldest.End <= logStart) _steps.Dequeue();
        return _steps.GroupBy(step => step.Incarnation, step => step.Dropped)
            .ToDictionary(steps => steps.Key, steps => steps.MinBy(dropped => dropped.Value));
    }
}
