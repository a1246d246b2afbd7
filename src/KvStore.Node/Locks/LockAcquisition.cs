using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Sessions;

namespace KvStore.Node.Locks;

/// <summary>The parameters of <see cref="LockOperations.Acquire"/>.</summary>
public sealed record LockAcquisition(string Lock, LeaseId Lease)
{
    /// <summary>
    /// The value that is shown in the lock's description, at most <see cref="LockLimits.ValueBytesMax"/> bytes.
    /// </summary>
    public ReadOnlyMemory<byte> Value { get; init; }
    public LockWaitMode TimeLimit { get; init; }
    /// <summary>
    /// The client session that identifies retries. Without a session, a retry is recognized only by its lease, and only
    /// while that lease still holds or waits for the lock.
    /// </summary>
    public SessionId Session { get; init; }
    public ulong Sequence { get; init; }
    public ulong LowestAwaited { get; init; }
}

/// <summary>Specifies whether a request to acquire a lock waits if the lock is not free.</summary>
public enum LockWaitMode
{
    Queue = 0,
    OnlyIfFree = 1,
}
