using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Transactions.Turns;

/// <summary>
/// Grants turns, which let interactive transactions on a contended key run one after another, in order of arrival at
/// the key's leader. Turns are advisory: they are not replicated and block no read or write. Isolation comes only from
/// the conditions that each commit checks. The <see cref="GroupCalls"/> worker owns the queues.
/// </summary>
internal sealed class HotKeyScheduler(Func<NodeView> view, GroupCalls calls, ITimeSource time)
{
    /// <summary>
    /// The maximum number of keys for which a waiting transaction can ask for the values of commits that are still in
    /// progress.
    /// </summary>
    public const int PendingKeysMax = 16;

    private const int WaitersMax = 10_000;

    private readonly Dictionary<(KeyspaceId, ByteString), HotKeyWaitQueue> _queues = [];
    private ulong _lastId;

    public ContendedKeys Contended { get; } = new();

    public bool IsEmpty => _queues.Count == 0;

    /// <summary>Queues the caller for its turn to update a contended key of the range. Thread-safe.</summary>
    /// <param name="pendingKeys">The keys whose values the caller can take from commits in progress.</param>
    /// <exception cref="NodeException">The request is invalid, or this node is not the leader.</exception>
    public HotKeyAccessRequest Take(RangeDescriptor range, ByteString key, IReadOnlyList<ByteString> pendingKeys,
        MonotonicTime deadline, CallOrigin origin = default)
    {
        if (pendingKeys.Count > PendingKeysMax)
            throw Error(NodeErrorCode.InvalidArgument,
                $"pending_keys: {pendingKeys.Count} keys; the limit is {PendingKeysMax}");
        var replica = view().Find(range.Group)
            ?? throw Error(NodeErrorCode.NotLeader, $"this node has no replica of group {range.Group}");
        if (!replica.View.IsLeader) throw new NodeException(replica.NotLeaderError());
        var turn = new HotKeyAccessRequest(Interlocked.Increment(ref _lastId), pendingKeys, deadline,
            released => Post(range.Keyspace, key, queue => queue.Release(released))) { Origin = origin };
        calls.Post(() => Add(turn, replica, range.Keyspace, key));
        return turn;
    }

    /// <summary>
    /// Proposes a transaction that holds a turn, and then passes the turn to the next waiter. Thread-safe.
    /// </summary>
    public void Commit(WriteBatch batch, Action<WriteBatch> propose)
    {
        var keyspace = view().Map?.Find(batch.Commands.Route.Range)?.Keyspace;
        var commit = new HotKeyCommit(batch, decided =>
        {
            if (keyspace is { } known) Post(known, decided.Key, queue => queue.Settle(decided));
        })
        {
            Commands = batch.Commands, Deadline = batch.Deadline, Origin = batch.Origin,
        };
        // Propose before passing the turn on, so that the next transaction's commit follows this one in the log.
        propose(commit);
        if (keyspace is { } found) Post(found, commit.Key, queue => queue.HandOn(commit));
    }

    /// <summary>Ends overdue turns, and dismisses the waiters that cannot be served any longer.</summary>
    public void Expire(MonotonicTime now)
    {
        foreach (var queue in _queues.Values.ToList())
        {
            if (queue.Replica.View.IsLeader) queue.Expire(now);
            else queue.Abandon(queue.Replica.NotLeaderError());
            Advance(queue);
        }
    }

    public void Abandon(NodeError error)
    {
        foreach (var queue in _queues.Values) queue.Abandon(error with { OutcomeUnknown = false });
    }

    private void Add(HotKeyAccessRequest turn, GroupReplica replica, KeyspaceId keyspace, ByteString key)
    {
        if (!_queues.TryGetValue((keyspace, key), out var queue))
            _queues.Add((keyspace, key), queue = new HotKeyWaitQueue(keyspace, key, time) { Replica = replica });
        // Update the queue's replica, because the key may have moved to another group on this node.
        queue.Replica = replica;
        if (queue.WaiterCount < WaitersMax) queue.Add(turn);
        else
            turn.Fail(new NodeError(NodeErrorCode.ResourceExhausted,
                $"{WaitersMax} transactions are already waiting for a turn on this key; try again later")
            {
                RetryAfter = TimeSpan.FromMilliseconds(100),
            });
        Advance(queue);
    }

    private void Post(KeyspaceId keyspace, ByteString key, Action<HotKeyWaitQueue> change) => calls.Post(() =>
    {
        if (!_queues.TryGetValue((keyspace, key), out var queue)) return;
        change(queue);
        Advance(queue);
    });

    private void Advance(HotKeyWaitQueue queue)
    {
        queue.GrantNext(expiresAt: time.Now + calls.RoundTrips.Stretch(KeyLockTimeouts.TurnLifetime));
        if (queue is { IsContended: true, IsEmpty: false }) Contended.Add(queue);
        else Contended.Remove(queue);
        if (queue.IsEmpty) _queues.Remove((queue.Keyspace, queue.Key));
    }

    private static NodeException Error(NodeErrorCode code, string message) => new(new NodeError(code, message));
}
