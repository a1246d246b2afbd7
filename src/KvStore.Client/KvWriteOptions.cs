using KvStore.Client.Internal.Transport;

namespace KvStore.Client;

/// <summary>Options of a write.</summary>
public sealed record KvWriteOptions
{
    /// <summary>
    /// The timeout of the call, including all retries, or null for <see cref="KvClientOptions.Timeout"/>.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// The lease to attach the key to. The key is deleted when the lease expires or is revoked. If the lease is no
    /// longer alive, the put throws <see cref="KvLeaseNotFoundException"/>. Only puts accept a lease, and a put without
    /// a lease detaches the key from its previous lease.
    /// </summary>
    public KvLeaseId Lease { get; init; }

    /// <summary>
    /// The key's TTL (time to live): the cluster deletes the key after this time, and never earlier. With null, a put
    /// or compare-and-swap clears an existing TTL unless <see cref="KeepTimeToLive"/> is set, and an increment keeps
    /// it. The value must be greater than 0 and at most 9,000,000,000 s, and it is rounded up to whole milliseconds.
    /// </summary>
    /// <remarks>
    /// Put, compare-and-swap and increment accept a TTL; in a transaction, use
    /// <see cref="Transactions.KvOperation.WithTimeToLive"/>. A key cannot have both a TTL and a <see cref="Lease"/>.
    /// </remarks>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// Whether a key that has a TTL keeps its deadline. <see cref="TimeToLive"/> then applies only to a key that is new
    /// or has no TTL. The same restrictions apply as for <see cref="TimeToLive"/>.
    /// </summary>
    public bool KeepTimeToLive { get; init; }

    /// <summary>
    /// Whether an increment removes the key's TTL and lease, as a put does by default. It cannot be combined with
    /// <see cref="TimeToLive"/> or <see cref="KeepTimeToLive"/>, and an atomic update does not accept it.
    /// </summary>
    public bool ClearTimeToLive { get; init; }

    /// <summary>
    /// Sets the key's version explicitly, as a restore does. It must be at most <see cref="long.MaxValue"/>. With the
    /// default of 0, the version increases by one. Only puts accept a version.
    /// </summary>
    public ulong Version { get; init; }

    /// <summary>
    /// The lock that the caller must still hold, or null for an unfenced write. If the token no longer holds the lock,
    /// the write throws <see cref="KvFencedException"/>.
    /// </summary>
    public KvFence? Fence { get; init; }

    /// <summary>
    /// Whether the call fails at once if a node refuses it because its disk or memory is full. By default, the call is
    /// retried.
    /// </summary>
    internal bool FailsWithoutSpace { get; init; }

    internal SendPriority Priority { get; init; }

    /// <summary>The only cluster that may receive the write, or null if a promoted standby may get it too.</summary>
    internal string? ClusterId { get; init; }
}
