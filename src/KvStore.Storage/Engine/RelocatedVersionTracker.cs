namespace KvStore.Storage.Engine;

/// <summary>
/// Tracks which old versions log compaction (<see cref="LogSweep"/>) may have copied to the end of the record log. A
/// deleted value stays readable at older revisions until that history is dropped, so log compaction can copy the value
/// to a position after its tombstone. The tombstone must then stay in the log for as long as the copy does, or the key
/// would reappear at the next startup.
/// </summary>
/// <remarks>
/// This knowledge is not stored, so the first sweep after a start keeps all tombstones.
/// </remarks>
internal sealed class RelocatedVersionTracker
{
    /// <summary>
    /// The log compaction steps that have copied records, oldest first. All copies that a step made lie before the log
    /// address <c>End</c>. None of them is a value that was deleted at or before the revision <c>Dropped</c>.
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
