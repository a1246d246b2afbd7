using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;

namespace KvStore.Client.Internal.Locks;

/// <summary>A lock that the cluster has granted to this client.</summary>
internal sealed class AcquiredLock(KvClient client, LockCalls calls, KvLease lease) : ILockHandle
{
    public KvLease Lease => lease;

    public bool IsLost => lease.SafeFor == TimeSpan.Zero && !client.IsDisposed;

    public Task ReleaseAsync(KvFence fence, CancellationToken cancellationToken) =>
        calls.ReleaseAsync(fence.Lock, fence.Token, cancellationToken);

    public Task GiveUpLeaseAsync(KvFence fence) => new RecipeEnvironment(client).GiveUpLeaseAsync(lease, fence.Lock);
}
