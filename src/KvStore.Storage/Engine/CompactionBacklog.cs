namespace KvStore.Storage.Engine;

/// <summary>
/// The ranges of one group whose compacted history has not been freed completely. A compaction takes effect for readers
/// at once, but it frees memory in short steps between which the group applies entries. The backlog is local to a
/// replica, as the delay that pinned snapshots cause is. Only the thread that writes the store may use it.
/// </summary>
public sealed class CompactionBacklog
{
    /// <summary>The writes that one step frees, which takes about a millisecond.</summary>
    public const int StepWrites = 2048;

    private readonly Queue<RangeStore> _ranges = new();
    /// <summary>The ranges that are moving keys without history to pages.</summary>
    private readonly Queue<RangeStore> _sweeping = new();

    public bool IsEmpty => _ranges.Count + _sweeping.Count == 0;

    /// <summary>Takes a step of the compaction and of the sweep that have waited longest.</summary>
    public void FreeStep()
    {
        if (_ranges.TryDequeue(out var range)) range.ContinueCompaction();
        if (_sweeping.TryDequeue(out range)) range.ContinueSweep();
    }

    internal void Add(RangeStore range) => _ranges.Enqueue(range);

    internal void AddSweep(RangeStore range) => _sweeping.Enqueue(range);
}
