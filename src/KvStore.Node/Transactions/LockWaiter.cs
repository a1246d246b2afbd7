using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Transactions;

/// <summary>A request in a <see cref="KeyLockQueue"/>. The queue owns all of its mutable state.</summary>
internal abstract class LockWaiter(MonotonicTime arrived)
{
    private TimeSpan _longestWait;

    public MonotonicTime Arrived => arrived;

    /// <summary>The waiter's sequence number, in order of arrival.</summary>
    public long Number { get; set; }

    /// <summary>
    /// The node in the list of waiters, or null if this request has had no conflict or has left the queue.
    /// </summary>
    public LinkedListNode<LockWaiter>? Place { get; set; }

    /// <summary>The prepared transaction, reservation or snapshot whose locks this request waits for, if any.</summary>
    public PreparedTransaction? BlockingPart { get; set; }

    /// <summary>The key and the holder of the most recent <see cref="BlockingPart"/>.</summary>
    public LockConflict? BlockingLock { get; set; }

    /// <summary>The earlier waiter that this request waits for, if any.</summary>
    public LockWaiter? BlockingWaiter { get; set; }

    /// <summary>The later waiters that have this request as their <see cref="BlockingWaiter"/>.</summary>
    public List<LockWaiter>? Followers { get; set; }

    /// <summary>The lock that this request has waited for longest, directly or behind another waiter.</summary>
    public LockConflict? Conflict { get; private set; }

    /// <summary>
    /// Whether the request waits for a lock holder or an earlier waiter. It is false while the request is being
    /// proposed, and only the proposal's result can then remove the request from the queue.
    /// </summary>
    public bool IsBlocked => BlockingPart is not null || BlockingWaiter is not null;

    /// <summary>The total time spent blocked, not including the current wait.</summary>
    public TimeSpan Waited { get; set; }

    public MonotonicTime BlockedSince { get; set; }

    public abstract KeyLocks Locks { get; }

    public abstract int Bytes { get; }

    /// <summary>
    /// Attributes the wait that is ending to <see cref="BlockingLock"/>, in this request and in all requests that are
    /// queued behind it.
    /// </summary>
    public void AttributeWait(MonotonicTime now)
    {
        Stack<LockWaiter>? remaining = null;
        for (var waiter = this; waiter is not null; waiter = remaining is { Count: > 0 } ? remaining.Pop() : null)
        {
            var waited = now - (waiter.BlockedSince > BlockedSince ? waiter.BlockedSince : BlockedSince);
            if (waited >= waiter._longestWait) (waiter.Conflict, waiter._longestWait) = (BlockingLock, waited);
            if (waiter.Followers is not { } followers) continue;
            foreach (var follower in followers) (remaining ??= new()).Push(follower);
        }
    }

    /// <summary>
    /// Answers the caller with an error. It is called only while no proposal of the request is in flight.
    /// </summary>
    public abstract void Fail(NodeError error);
}
