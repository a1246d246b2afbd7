using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Decides how much log is retained before the newest checkpoint: the entries that slow followers need, up to a limit
/// in bytes, and at least the entries since the previous checkpoint, so that a short outage needs no snapshot. A
/// quiet group releases its entries earlier (<see cref="Storage.Wal.QuietGroups"/>).
/// </summary>
internal sealed class LogRetention(NodeOptions options, NodeBudgets budgets, LogIndex start)
{
    /// <summary>
    /// The candidate truncation points in order, each with the number of bytes appended up to it. One is added for
    /// every eighth of the checkpoint interval.
    /// </summary>
    private readonly Queue<(LogIndex Index, long Bytes)> _marks = new();
    private LogIndex _previousCheckpoint = start;
    private LogIndex _last = start;
    private LogIndex _forgotten = start;
    private long _bytes;
    private long _markedBytes;

    private long MarkBytes => Math.Max(1, budgets.CheckpointBytes / 8);

    public void Appended(IReadOnlyList<Entry> entries)
    {
        foreach (var entry in entries)
        {
            // After a log truncation, the same indexes are appended again and their bytes are counted twice. This is
            // harmless, because it only makes the retained log slightly shorter.
            _last = entry.Index;
            _bytes += entry.Size;
        }
        if (_bytes - _markedBytes < MarkBytes) return;
        _markedBytes = _bytes;
        _marks.Enqueue((_last, _bytes));
    }

    public void Reset(LogIndex index)
    {
        _marks.Clear();
        _previousCheckpoint = _last = _forgotten = index;
    }

    /// <summary>
    /// Returns the last index that may be discarded now that there is a checkpoint at <paramref name="index"/>.
    /// </summary>
    /// <param name="slowest">The index of the slowest follower, or null if this replica does not know it.</param>
    /// <param name="toForget">The index up to which entries must be discarded because the WAL is too large, even if a
    /// follower still needs them.</param>
    /// <param name="returning">The index that followers catching up from a snapshot have reached or will reach, or null
    /// if there are no such followers. More log is retained for them than for others.</param>
    /// <param name="toRelease">The index up to which entries are retained only for a follower that lacks them.</param>
    public LogIndex Checkpointed(LogIndex index, LogIndex? slowest, LogIndex toForget, LogIndex? returning = null,
        LogIndex toRelease = default)
    {
        var most = LogIndex.Min(index, LogIndex.Max(returning ?? index, toForget));
        var unneeded = LogIndex.Min(LogIndex.Max(_previousCheckpoint, toRelease), slowest ?? index);
        var until = LogIndex.Min(LogIndex.Max(unneeded, toForget), most);
        _previousCheckpoint = index;
        while (_marks.TryPeek(out var mark) && mark.Index <= most
            && (mark.Index <= until || _bytes - mark.Bytes >= options.FollowerLagBytesMax))
        {
            until = LogIndex.Max(until, mark.Index);
            _marks.Dequeue();
        }
        _forgotten = LogIndex.Max(_forgotten, LogIndex.Min(until, most));
        return _forgotten;
    }
}
