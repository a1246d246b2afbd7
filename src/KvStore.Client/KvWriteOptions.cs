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
    /// Sets the key's version explicitly, as a restore does. It must be at most <see cref="long.MaxValue"/>. With the
    /// default of 0, the version increases by one. Only puts accept a version, which requires cluster version 2.
    /// </summary>
    public ulong Version { get; init; }

    /// <summary>
    /// The lock that the caller must still hold, or null for an unfenced write. If the token no longer holds the lock,
    /// the write throws <see cref="KvFencedException"/>.
    /// </summary>
    public KvFence? Fence { get; init; }
}
