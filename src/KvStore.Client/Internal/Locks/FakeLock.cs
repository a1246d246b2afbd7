using KvStore.Client.Leases;

namespace KvStore.Client.Internal.Locks;

/// <summary>
/// A fake lock that exists in no cluster. It is held until its creator cancels the token that signals its loss.
/// </summary>
internal sealed class FakeLock(CancellationToken lost, Action? released) : ILockHandle
{
    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(10);

    public KvLease Lease { get; } = new(new KvLeaseId(1), TimeToLive, lost);

    public bool IsLost => Lease.Lost.IsCancellationRequested;

    public Task ReleaseAsync(KvFence fence, CancellationToken cancellationToken) => Task.CompletedTask;

    public Task GiveUpLeaseAsync(KvFence fence)
    {
        released?.Invoke();
        return Task.CompletedTask;
    }
}
