namespace KvStore.StateMachine.Locks;

/// <summary>
/// A change that an entry made to a lock. Events notify waiting calls on this node, and are not part of the replicated
/// state.
/// </summary>
internal readonly record struct LockEvent(LockEventKind Kind, string Lock, ulong Lease, ulong Token);

internal enum LockEventKind
{
    /// <summary>The lease's claim now holds the lock.</summary>
    Granted,
    /// <summary>The claim has left the queue, because it was withdrawn or its lease has ended.</summary>
    Dropped,
    /// <summary>The lock's holder has changed or has released the lock, or the holder's value has changed.</summary>
    Changed,
}
