namespace KvStore.Storage.Engine;

/// <summary>
/// The ranges of one group whose compacted history has not been freed completely. A compaction takes effect for readers
/// at once, but it frees memory in short steps between which the group applies entries. Each replica has its own
/// backlog, and its pinned snapshots can delay the work further. Only the thread that writes the store may use this
/// class.
/// </summary>
public sealed class CompactionBacklog
{
    /// <summary>The number of writes that one step frees. A step takes about a millisecond.</summary>
    public const int StepWrites = 2048;

    private readonly Queue<RangeStore> _ranges = new();
    /// <summary>The ranges that are moving their keys without history from memory to index pages.</summary>
    private readonly Queue<RangeStore> _sweeping = new();

    public bool IsEmpty => _ranges.Count + _sweeping.Count == 0;

    /// <summary>
    /// Runs one step of the longest-waiting compaction, and one step of the longest-waiting index sweep, which moves
    /// keys from memory to index pages.
    /// </summary>
    public void FreeStep()
    {
        if (_ranges.TryDequeue(out var range)) range.ContinueCompaction();
        if (_sweeping.TryDequeue(out range)) range.ContinueSweep();
    }

    internal void Add(RangeStore range) => _ranges.Enqueue(range);

    internal void AddSweep(RangeStore range) => _sweeping.Enqueue(range);
}
