namespace KvStore.Client.Leases;

/// <summary>
/// The leases that belong to one etcd keyspace, which are those that its etcd clients see. Their ids have a meaning
/// only in that keyspace. The calls throw <see cref="KvInvalidArgumentException"/> if it is not an etcd keyspace.
/// </summary>
public interface IKvEtcdLeases
{
    /// <summary>Grants a lease with a new id. It is not renewed automatically.</summary>
    Task<KvLeaseId> GrantUnattendedAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default);

    /// <summary>Returns the granted and the remaining time to live of a lease, without its keys.</summary>
    /// <exception cref="KvLeaseNotFoundException">The lease does not exist, has expired or was revoked.</exception>
    Task<KvLeaseStatus> TimeToLiveAsync(KvLeaseId lease, CancellationToken cancellationToken = default);

    /// <summary>Lists the live leases in the order of their ids.</summary>
    IAsyncEnumerable<KvLeaseId> ListAsync(CancellationToken cancellationToken = default);
}
