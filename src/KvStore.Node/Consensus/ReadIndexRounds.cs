using KvStore.Node.Replicas;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// The ReadIndex rounds of one replica, owned by its loop. A round serves the reads that had arrived when it began,
/// because only a round that began after a read's arrival makes the read linearizable. On low-latency links, one round
/// is in flight and later reads wait for the next. On high-latency links, rounds overlap at fixed intervals. A read
/// that waits longer than an election takes is rejected, so that the client can try another replica.
/// </summary>
internal sealed class ReadIndexRounds(GroupReplica replica, ulong firstRequestId, NodeOptions options,
    RoundTrips roundTrips)
{
    /// <summary>The maximum number of waiting reads in one group. Further reads are rejected immediately.</summary>
    private const int WaitingMax = 1 << 16;

    private List<ReadWaiter> _arrived = [];

    /// <summary>The rounds in flight, in the order in which they began.</summary>
    private readonly List<Round> _rounds = [];

    /// <summary>
    /// The last request id. It starts at a random value, so that a response to a request from before a restart matches
    /// no current request.
    /// </summary>
    private ulong _requestId = firstRequestId;

    /// <summary>On a follower, the reads that have a read index which may not be applied yet, oldest first.</summary>
    private readonly Queue<(MonotonicTime Since, IReadOnlyList<ReadWaiter> Waiters)> _behind = new();

    private readonly TimeSpan _retryAfter = options.ElectionTimeoutMin / 2;

    public bool IsEmpty => _arrived.Count == 0 && _rounds.Count == 0;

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

    /// <summary>
    /// Repeats the rounds whose responses are presumed lost, and begins the next round if that is allowed.
    /// </summary>
    /// <returns>When to call again if reads are waiting only for the minimum interval between rounds to pass; otherwise
    /// null.</returns>
    public MonotonicTime? Begin(RaftNode raft, MonotonicTime now)
    {
        FailLaggingReads(now);
        while (_rounds.Count > 0 && now - _rounds[0].Began >= roundTrips.Stretch(_retryAfter)) RepeatOldest(raft, now);
        if (_arrived.Count == 0 || _rounds.Count > roundTrips.Overlap) return null;
        if (_rounds.Count > 0 && _rounds[^1].Began + RoundTrips.Spacing is var due && now < due) return due;
        Request(raft, _arrived, since: now, now);
        _arrived = [];
        return null;
    }

    private void RepeatOldest(RaftNode raft, MonotonicTime now)
    {
        var round = _rounds[0];
        _rounds.RemoveAt(0);
        round.Waiters.RemoveAll(static waiter => waiter.IsDone);
        if (now - round.Since >= options.LeaderTimeout)
            Refuse(round.Waiters,
                $"no leader of group {replica.Group} has answered this node for "
                + $"{options.LeaderTimeout.TotalSeconds:0.#} s");
        if (round.Waiters.Count > 0) Request(raft, round.Waiters, round.Since, now);
    }

    private void Request(RaftNode raft, List<ReadWaiter> waiters, MonotonicTime since, MonotonicTime now)
    {
        _rounds.Add(new Round(++_requestId, waiters, since, now));
        var needsQuorum = waiters.Exists(static waiter => waiter.Proof == ReadConfirmationMode.Quorum);
        raft.ReadIndex(_requestId, now, needsQuorum ? ReadConfirmationMode.Quorum : ReadConfirmationMode.Lease);
    }

    private void FailLaggingReads(MonotonicTime now)
    {
        while (_behind.TryPeek(out var oldest))
        {
            var isLate = now - oldest.Since >= options.LeaderTimeout;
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
    /// Returns the round's reads with their read index set, to be passed to the apply worker. Returns an empty list if
    /// the response is outdated or reports a failure.
    /// </summary>
    public IReadOnlyList<ReadWaiter> Answer(ReadState state)
    {
        var position = 0;
        while (position < _rounds.Count && _rounds[position].Id != state.RequestId) position++;
        if (position == _rounds.Count) return [];
        var (_, answered, _, began) = _rounds[position];
        _rounds.RemoveAt(position);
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
            waiter.RoundBegan = began;
        }
        // A leader does not reject reads because of apply lag, since clients have no better replica to ask.
        if (!replica.View.IsLeader) _behind.Enqueue((began, answered));
        return answered;
    }

    public void Fail(NodeError error)
    {
        foreach (var waiter in _rounds.SelectMany(static round => round.Waiters)) waiter.Fail(error);
        foreach (var waiter in _arrived) waiter.Fail(error);
        _rounds.Clear();
        _arrived.Clear();
    }

    /// <summary>
    /// One ReadIndex round. A retry has a new id and <c>Began</c>, and keeps the start of the first attempt in
    /// <c>Since</c>.
    /// </summary>
    private readonly record struct Round(ulong Id, List<ReadWaiter> Waiters, MonotonicTime Since, MonotonicTime Began);
}
