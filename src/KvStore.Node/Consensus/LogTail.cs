using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// How much of a log is kept behind its newest checkpoint: what slow followers need, up to a limit in bytes, and at
/// least since the checkpoint before, so that a short absence needs no snapshot.
/// </summary>
internal sealed class LogTail(NodeOptions options, LogIndex start)
{
    /// <summary>
    /// Where the log can be cut, in order, with the bytes appended before: one mark a checkpoint and one every few MB.
    /// </summary>
    private readonly Queue<(LogIndex Index, long Bytes)> _marks = new();
    private LogIndex _previousCheckpoint = start;
    private LogIndex _last = start;
    private LogIndex _forgotten = start;
    private long _bytes;
    private long _markedBytes;

    private long MarkBytes => Math.Max(1, options.CheckpointBytes / 8);

    public void Appended(IReadOnlyList<Entry> entries)
    {
        foreach (var entry in entries)
        {
            // After a truncation indexes come again; then bytes are counted a little too high, which only shortens the
            // tail.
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
    /// Up to and with which index the log may be forgotten now that there is a checkpoint at <paramref name="index"/>.
    /// </summary>
    /// <param name="slowest">What the slowest follower has; null when this replica does not know.</param>
    /// <param name="toForget">What the WAL, grown too large, cannot keep, whoever needs it.</param>
    /// <param name="returning">What followers have, or will have, that are being brought back by a RaftSnapshot: for
    /// them more is kept than for others; null: there are none.</param>
    public LogIndex Checkpointed(LogIndex index, LogIndex? slowest, LogIndex toForget, LogIndex? returning = null)
    {
        var most = LogIndex.Min(index, LogIndex.Max(returning ?? index, toForget));
        var until = LogIndex.Min(LogIndex.Max(LogIndex.Min(_previousCheckpoint, slowest ?? index), toForget), most);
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
