using KvStore.Node.Replicas;
using KvStore.Raft;

namespace KvStore.Node.Reads;

/// <summary>
/// ReadIndex rounds of one replica, on its loop. One round is under way at a time and serves every read that had
/// arrived when it began; those that arrive later wait for the next one, since only a round that began after a read's
/// arrival makes it linearizable. Who waits longer than elections take is refused: another replica may do better.
/// </summary>
internal sealed class ReadRounds(GroupReplica replica, ulong firstRequestId, NodeOptions options)
{
    /// <summary>Reads that wait in one group beyond this are refused at once.</summary>
    private const int WaitingMax = 1 << 16;

    private List<ReadWaiter> _arrived = [];
    private List<ReadWaiter> _inRound = [];

    /// <summary>
    /// Starts at a random number in every process, so that an answer to the process before this one is not taken for an
    /// answer to this one.
    /// </summary>
    private ulong _requestId = firstRequestId;
    private MonotonicTime _began;

    /// <summary>When the current round was begun for the first time.</summary>
    private MonotonicTime _since;

    /// <summary>Reads that a follower has an index for and may not have applied up to it, in order of time.</summary>
    private readonly Queue<(MonotonicTime Since, IReadOnlyList<ReadWaiter> Waiters)> _behind = new();

    private readonly TimeSpan _retryAfter = options.ElectionTimeoutMin / 2;

    public bool IsEmpty => _arrived.Count == 0 && _inRound.Count == 0;

    public void Add(ReadWaiter waiter)
    {
        if (_arrived.Count >= WaitingMax)
            waiter.Fail(
                new NodeError(NodeErrorCode.ResourceExhausted,
                    $"group {replica.Group} is overloaded: {WaitingMax} reads are already waiting; try again later")
                {
                    RetryAfter = TimeSpan.FromMilliseconds(100),
                });
        else
            _arrived.Add(waiter);
    }

    /// <summary>Begins the next round, or begins the current one anew when its answer must be lost.</summary>
    public void Begin(RaftNode raft, MonotonicTime now)
    {
        RefuseThoseBehind(now);
        if (_inRound.Count > 0)
        {
            if (now - _began < _retryAfter) return;
            _inRound.RemoveAll(static waiter => waiter.IsDone);
            if (now - _since >= options.LeaderPatience)
                Refuse(_inRound,
                    $"no leader of group {replica.Group} has answered this node for "
                    + $"{options.LeaderPatience.TotalSeconds:0.#} s");
        }
        if (_inRound.Count == 0)
        {
            if (_arrived.Count == 0) return;
            (_arrived, _inRound) = (_inRound, _arrived);
            _since = now;
        }
        _began = now;
        _requestId++;
        raft.ReadIndex(_requestId, now);
    }

    private void RefuseThoseBehind(MonotonicTime now)
    {
        while (_behind.TryPeek(out var oldest))
        {
            var isLate = now - oldest.Since >= options.LeaderPatience;
            if (!isLate && !oldest.Waiters.All(static waiter => waiter.IsDone)) return;
            _behind.Dequeue();
            foreach (var waiter in oldest.Waiters)
                if (!waiter.IsDone)
                    waiter.Fail(
                        Unanswered(
                            $"the replica of group {replica.Group} on this node is behind: it has applied entry "
                            + $"{replica.Applied}, but the read requires entry {waiter.Index}"));
        }
    }

    private static void Refuse(List<ReadWaiter> waiters, string why)
    {
        foreach (var waiter in waiters) waiter.Fail(Unanswered(why));
        waiters.Clear();
    }

    private static NodeError Unanswered(string why) =>
        new(NodeErrorCode.Unavailable, why) { RetryAfter = TimeSpan.FromMilliseconds(50) };

    /// <summary>
    /// The waiters of the round with their index set, to be handed to the applied state; empty when the answer is an
    /// old one or a failure.
    /// </summary>
    public IReadOnlyList<ReadWaiter> Answer(ReadState state)
    {
        if (state.RequestId != _requestId || _inRound.Count == 0) return [];
        var answered = _inRound;
        _inRound = [];
        if (state.Failed)
        {
            var error = replica.View.Leader == NodeId.None
                ? new NodeError(NodeErrorCode.Unavailable, $"group {replica.Group} has no leader known to this node")
                {
                    RetryAfter = TimeSpan.FromMilliseconds(50),
                }
                : replica.NotLeaderError();
            foreach (var waiter in answered) waiter.Fail(error);
            return [];
        }
        foreach (var waiter in answered)
        {
            waiter.Index = state.Index;
            waiter.RoundBegan = _began;
        }
        // A leader that is behind is still the one to ask.
        if (!replica.View.IsLeader) _behind.Enqueue((_began, answered));
        return answered;
    }

    public void Fail(NodeError error)
    {
        foreach (var waiter in _inRound) waiter.Fail(error);
        foreach (var waiter in _arrived) waiter.Fail(error);
        _inRound.Clear();
        _arrived.Clear();
    }
}
