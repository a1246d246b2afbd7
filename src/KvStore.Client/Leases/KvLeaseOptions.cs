namespace KvStore.Client.Leases;

/// <summary>Options for granting a lease.</summary>
public sealed record KvLeaseOptions
{
    /// <summary>
    /// A key whose group should own the lease, so that writes of that key with the lease involve no other group. If it
    /// is empty, the cluster chooses the group.
    /// </summary>
    public KvBytes NearKey { get; init; }

    /// <summary>The keyspace of <see cref="NearKey"/>, or null for the client's default keyspace.</summary>
    public string? Keyspace { get; init; }

    /// <summary>
    /// The timeout of the call, including all retries, or null for <see cref="KvClientOptions.Timeout"/>.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>Whether the lease is revoked when its last key is overwritten or deleted.</summary>
    internal bool EndsWithKeys { get; init; }

    /// <summary>Whether <see cref="NearKey"/> is a stored key, to which the client's prefix is not added.</summary>
    internal bool IgnoresPrefix { get; init; }
}
