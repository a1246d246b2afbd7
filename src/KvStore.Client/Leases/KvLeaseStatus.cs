namespace KvStore.Client.Leases;

/// <summary>The status of a lease, as reported by the group that owns it.</summary>
/// <param name="Id">The lease's id.</param>
/// <param name="TimeToLive">The time to live with which the lease was granted.</param>
/// <param name="Remaining">The time until the lease expires, unless it is renewed.</param>
/// <param name="Keys">The attached keys, if they were requested. At most 10,000 keys per group are listed.</param>
public sealed record KvLeaseStatus(KvLeaseId Id, TimeSpan TimeToLive, TimeSpan Remaining,
    IReadOnlyList<KvLeaseKey> Keys);

/// <summary>A key that is attached to a lease.</summary>
/// <param name="Keyspace">The keyspace's name.</param>
/// <param name="Key">The key.</param>
public readonly record struct KvLeaseKey(string Keyspace, KvBytes Key);
