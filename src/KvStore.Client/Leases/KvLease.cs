using KvStore.Client.Internal.Leases;

namespace KvStore.Client.Leases;

/// <summary>
/// A lease that is renewed automatically until it is disposed, which revokes it. Thread-safe. <see cref="Lost"/> is
/// cancelled before the cluster can expire the lease, even if the cluster is unreachable. A paused process cannot
/// observe that signal, so also use a fencing token for work that must be exclusive.
/// </summary>
public sealed class KvLease : IAsyncDisposable
{
    private readonly ILeaseHandle _term;

    /// <summary>
    /// Creates a lease without a cluster, for tests. <see cref="KvLeases.GrantAsync"/> returns real ones.
    /// </summary>
    /// <param name="id">The lease's id.</param>
    /// <param name="timeToLive">The value of <see cref="TimeToLive"/>, and of <see cref="SafeFor"/> while the lease is
    /// alive.</param>
    /// <param name="lost">A token that the test cancels to simulate the loss of the lease.</param>
    public KvLease(KvLeaseId id, TimeSpan timeToLive, CancellationToken lost = default)
        : this(new FakeLease(id, timeToLive, lost))
    {
    }

    internal KvLease(ILeaseHandle term) => _term = term;

    /// <summary>The id to pass in <see cref="KvWriteOptions.Lease"/>.</summary>
    public KvLeaseId Id => _term.Id;

    /// <summary>The time to live (TTL) with which the lease was granted.</summary>
    public TimeSpan TimeToLive => _term.TimeToLive;

    /// <summary>
    /// A token that is cancelled when the lease has expired or may be about to expire. That happens when the cluster
    /// reports that the lease is gone, or when 95% of the TTL has elapsed on the local monotonic clock since the last
    /// confirmed renewal was sent. Unless <see cref="KvClientOptions.TimeProvider"/> is replaced, that clock includes
    /// the machine's sleep. A lost lease never recovers. Disposing the lease does not cancel the token.
    /// </summary>
    public CancellationToken Lost => _term.Lost;

    /// <summary>
    /// How long the lease is guaranteed to last without another renewal, by the local monotonic clock. Zero means that
    /// there is no guarantee. The property reads the clock, so it is accurate even before <see cref="Lost"/> is
    /// cancelled.
    /// </summary>
    public TimeSpan SafeFor => _term.SafeFor;

    internal bool HasEnded => _term.HasEnded;

    /// <summary>Converts a lease to its <see cref="Id"/>.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="lease"/> is null.</exception>
    public static implicit operator KvLeaseId(KvLease lease)
    {
        ArgumentNullException.ThrowIfNull(lease);
        return lease.Id;
    }

    /// <summary>
    /// Stops the renewal and revokes the lease, which deletes its keys. If the lease is <see cref="Lost"/>, the
    /// revocation takes at most a tenth of <see cref="KvClientOptions.Timeout"/>, and does not throw.
    /// </summary>
    /// <exception cref="KvUnavailableException">The lease could not be revoked before the timeout. It expires after its
    /// TTL.</exception>
    public ValueTask DisposeAsync() => _term.DisposeAsync();

    /// <summary>
    /// Stops the renewal without revoking the lease, so that it expires. <see cref="Lost"/> still signals the expiry.
    /// </summary>
    internal void StopRenewal() => _term.StopRenewal();

    /// <summary>Marks the lease as lost because the cluster has reported that it no longer exists.</summary>
    internal void End() => _term.End();
}
