using KvStore.Client.Leases;

namespace KvStore.Client.Internal.Locks;

/// <summary>The implementation of a <see cref="Client.Locks.KvLock"/>.</summary>
internal interface ILockHandle
{
    /// <summary>The lease under which the lock is held.</summary>
    KvLease Lease { get; }

    /// <summary>Whether the lock may have another holder. Disposing the client releases it, which is no loss.</summary>
    bool IsLost { get; }

    /// <summary>Releases the lock in the cluster.</summary>
    Task ReleaseAsync(KvFence fence, CancellationToken cancellationToken);

    /// <summary>
    /// Gives up the lease. The lock is released when the lease is revoked or expires, if it is still held then.
    /// </summary>
    Task GiveUpLeaseAsync(KvFence fence);
}
