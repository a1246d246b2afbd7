using KvStore.Client.Internal.Locks;
using KvStore.Client.Leases;

namespace KvStore.Client.Locks;

/// <summary>
/// A held lock. It lasts until it is released, disposed or <see cref="Lost"/>. Pass <see cref="Fence"/> with writes
/// that must be exclusive: a process can pause between checking <see cref="Lost"/> and writing, but the servers reject
/// an outdated fencing token. Thread-safe.
/// </summary>
public sealed class KvLock : IAsyncDisposable
{
    private readonly ILockHandle _hold;
    private int _released;
    private volatile bool _isReleased;

    /// <summary>
    /// Creates a lock without a cluster, for tests. <see cref="KvLocks.AcquireAsync"/> returns real ones.
    /// </summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="fencingToken">The fencing token, which must be positive.</param>
    /// <param name="lost">A token that the test cancels to simulate the loss of the lock.</param>
    /// <param name="released">A callback that runs once, when the lock is released or disposed.</param>
    public KvLock(string name, ulong fencingToken, CancellationToken lost = default, Action? released = null)
        : this(new FakeLock(lost, released), name, new KvFence(name, fencingToken))
    {
    }

    internal KvLock(ILockHandle hold, string name, KvFence fence) => (_hold, Name, Fence) = (hold, name, fence);

    /// <summary>The lock's name, without the prefix of the client that acquired it.</summary>
    public string Name { get; }

    /// <summary>The fencing token, which is greater than that of every earlier acquisition of this lock.</summary>
    public ulong FencingToken => Fence.Token;

    /// <summary>The fence to pass in <see cref="KvWriteOptions.Fence"/>.</summary>
    public KvFence Fence { get; }

    /// <summary>
    /// A token that is cancelled before another client can acquire the lock, by the local monotonic clock (see
    /// <see cref="KvLease.Lost"/>). Releasing the lock does not cancel it.
    /// </summary>
    public CancellationToken Lost => _hold.Lease.Lost;

    /// <summary>
    /// How long the caller is guaranteed to hold the lock without another renewal. Zero means that there is no
    /// guarantee.
    /// </summary>
    public TimeSpan SafeFor => _hold.Lease.SafeFor;

    internal KvLease Lease => _hold.Lease;

    /// <summary>Whether a release has finished, even if the cluster could not be reached.</summary>
    internal bool IsReleased => _isReleased;

    /// <summary>Converts a lock to its <see cref="Fence"/>.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="held"/> is null.</exception>
    public static implicit operator KvFence(KvLock held)
    {
        ArgumentNullException.ThrowIfNull(held);
        return held.Fence;
    }

    /// <summary>Releases the lock, so that the next waiter acquires it. Further calls do nothing.</summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. The lock is released when its
    /// lease expires.</exception>
    /// <exception cref="KvLeaseLostException">The lock was <see cref="Lost"/> before this call.</exception>
    public async Task ReleaseAsync(CancellationToken cancellationToken = default)
    {
        if (Interlocked.Exchange(ref _released, 1) != 0) return;
        var wasLost = _hold.IsLost;
        try
        {
            await _hold.ReleaseAsync(Fence, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (wasLost)
        {
            throw Loss(e);
        }
        finally
        {
            await GiveUpLeaseAsync().ConfigureAwait(false);
        }
        if (wasLost) throw Loss();
    }

    /// <summary>
    /// Releases the lock like <see cref="ReleaseAsync"/>, but does not throw if the cluster is unreachable. In that
    /// case the lock is released when its lease expires.
    /// </summary>
    /// <exception cref="KvLeaseLostException">The lock was <see cref="Lost"/> before this call.</exception>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _released, 1) != 0) return;
        var wasLost = _hold.IsLost;
        await GiveUpLeaseAsync().ConfigureAwait(false);
        if (wasLost) throw Loss();
    }

    /// <summary>
    /// Releases the lock like <see cref="DisposeAsync"/>, but does not report its loss. Call it if you have handled the
    /// loss, or so that the disposal cannot replace another exception.
    /// </summary>
    public Task AbandonAsync() => Interlocked.Exchange(ref _released, 1) == 0 ? GiveUpLeaseAsync() : Task.CompletedTask;

    private KvLeaseLostException Loss(Exception? inner = null) => new(
        $"lock '{Name}' was lost before its release, so another holder may have run at the same time. Check the work "
        + "that it protected, and pass its fence with every write (see the upgrade steps of 0.10.0).", inner: inner);

    /// <summary>Revokes the lease, which also releases the lock.</summary>
    private async Task GiveUpLeaseAsync()
    {
        await _hold.GiveUpLeaseAsync(Fence).ConfigureAwait(false);
        _isReleased = true;
    }
}
