using KvStore.Client.Leases;

namespace KvStore.Client.Locks;

/// <summary>Options for acquiring a lock.</summary>
public sealed record KvLockOptions
{
    /// <summary>
    /// How long the lock remains held without a renewal. The minimum is <see cref="KvLeases.TimeToLiveMin"/>, and the
    /// default is 10 s. A shorter time speeds up failover after a crash, but a process that pauses for longer loses the
    /// lock.
    /// </summary>
    public TimeSpan TimeToLive { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Whether the lock is renewed until it is released. By default it is.</summary>
    public KvLockRenewal Renewal { get; init; }

    /// <summary>How long to wait for the lock, or null to wait until the call is cancelled.</summary>
    public TimeSpan? Wait { get; init; }

    /// <summary>
    /// A value that <see cref="KvLocks.DescribeAsync"/> shows, such as the holder's name and purpose. At most 4,096
    /// bytes.
    /// </summary>
    public KvBytes Value { get; init; }
}

/// <summary>Whether a held lock is renewed.</summary>
public enum KvLockRenewal
{
    /// <summary>
    /// The lock is renewed until it is released. It expires only if the process exits, pauses or loses contact with the
    /// cluster.
    /// </summary>
    Automatic,
    /// <summary>
    /// The lock is not renewed after it is acquired, so it expires at most <see cref="KvLockOptions.TimeToLive"/>
    /// later. Use this for work that must not block others for longer.
    /// </summary>
    None,
}
