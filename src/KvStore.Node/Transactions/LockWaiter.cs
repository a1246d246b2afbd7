using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Transactions;

/// <summary>A request in a <see cref="KeyLockQueue"/>. The queue owns all of its mutable state.</summary>
internal abstract class LockWaiter(MonotonicTime arrived)
{
    public MonotonicTime Arrived => arrived;

    /// <summary>Its position in the order of arrival.</summary>
    public long Number { get; set; }

    /// <summary>Its node in the list of waiters, or null if it has not met a conflict or has left the queue.</summary>
    public LinkedListNode<LockWaiter>? Place { get; set; }

    /// <summary>The open part that it waits for, if any.</summary>
    public OpenPart? BlockingPart { get; set; }

    /// <summary>The earlier waiter that it waits for, if any.</summary>
    public LockWaiter? BlockingWaiter { get; set; }

    /// <summary>The later waiters whose <see cref="BlockingWaiter"/> it is.</summary>
    public List<LockWaiter>? Followers { get; set; }

    /// <summary>The first lock that it has waited for, directly or behind another waiter.</summary>
    public LockConflict? Conflict { get; set; }

    /// <summary>False while it is proposed, when only the result can remove it from the queue.</summary>
    public bool IsBlocked => BlockingPart is not null || BlockingWaiter is not null;

    /// <summary>The time that it has spent blocked, up to the last time that it was unblocked.</summary>
    public TimeSpan Waited { get; set; }

    public MonotonicTime BlockedSince { get; set; }

    public abstract KeyLocks Locks { get; }

    public abstract int Bytes { get; }

    /// <summary>Answers the caller with an error. The request is not proposed at this time.</summary>
    public abstract void Fail(NodeError error);
}
