using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Locks;
using KvStore.Client.Standby;
using KvStore.Client.Users;

namespace KvStore.Backup.Clusters;

/// <summary>The cluster operations that backup and restore use. Tests implement it on a simulated cluster.</summary>
internal interface IBackupCluster
{
    IKvHistory History { get; }

    /// <summary>The calls that read and change the cluster's role.</summary>
    IKvStandby Role { get; }

    Task<KvClusterMap> MapAsync(CancellationToken cancellationToken);

    /// <summary>The map on which to base a change. <see cref="MapAsync"/> may return an outdated one.</summary>
    Task<KvClusterMap> CurrentMapAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="KvCluster.NewestMapAsync"/>
    Task<KvClusterMap> NewestMapAsync(KvClusterMap known, CancellationToken cancellationToken);

    /// <inheritdoc cref="KvCluster.ReadRangeAsync"/>
    IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision, KvBytes start,
        CancellationToken cancellationToken);

    /// <inheritdoc cref="KvCluster.ReadRangeUnorderedAsync"/>
    IAsyncEnumerable<KvRangePart> ReadRangeUnorderedAsync(KvRangePlace range, ulong revision, KvBytes resume,
        CancellationToken cancellationToken);

    /// <summary>Lists the ordinary leases that a data group owns.</summary>
    IAsyncEnumerable<KvLeaseId> ListLeasesAsync(ulong group, CancellationToken cancellationToken);

    /// <summary>The leases that belong to an etcd keyspace.</summary>
    Client.Leases.IKvEtcdLeases LeasesOf(string keyspace);

    /// <summary>Returns null if the lease has expired or was revoked.</summary>
    Task<BackupLease?> FindLeaseAsync(KvLeaseId lease, CancellationToken cancellationToken);

    /// <summary>Grants a lease that is never renewed, in the group that owns the given key.</summary>
    Task<KvLeaseId> GrantAsync(TimeSpan timeToLive, string keyspace, KvBytes near, CancellationToken cancellationToken);

    /// <summary>Exports the users and roles. The result is empty if there are none.</summary>
    Task<byte[]> ExportUsersAsync(CancellationToken cancellationToken);

    /// <summary>Lists issuers and revocations. It is null if the client has only <see cref="IKvUsers"/>.</summary>
    KvUsers? Accounts => null;

    /// <inheritdoc cref="KvCluster.PrepareRestoreAsync"/>
    Task PrepareRestoreAsync(ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken cancellationToken);

    Task<long> CountAsync(string keyspace, KvBytes prefix, CancellationToken cancellationToken);

    IAsyncEnumerable<KvEntry> ScanAsync(string keyspace, KvBytes prefix, CancellationToken cancellationToken);

    Task<string?> GetAsync(string keyspace, KvBytes key, CancellationToken cancellationToken);

    /// <summary>Reads a key at a revision, or its newest entry if the revision is 0.</summary>
    Task<KvEntry?> FindAsync(string keyspace, KvBytes key, ulong revision, CancellationToken cancellationToken);

    Task PutAsync(string keyspace, KvBytes key, KvBytes value, KvWriteOptions? options,
        CancellationToken cancellationToken);

    /// <summary>Returns the current revision of the range that contains a key.</summary>
    Task<ulong> RevisionAsync(string keyspace, KvBytes key, CancellationToken cancellationToken);

    /// <summary>Puts a key, or returns false if it exists or may have existed after a revision.</summary>
    Task<bool> TryCreateSinceAsync(string keyspace, KvBytes key, KvBytes value, ulong revision,
        CancellationToken cancellationToken);

    /// <summary>Puts a key, unless it is missing or its value is not the expected one.</summary>
    Task ReplaceAsync(string keyspace, KvBytes key, KvBytes expected, KvBytes value, KvWriteOptions? options,
        CancellationToken cancellationToken);

    /// <summary>
    /// Puts keys of one keyspace atomically with their versions, or returns false if one of them exists.
    /// </summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="entries">The keys.</param>
    /// <param name="lease">The lease of these keys, which replaces their TTLs, or none.</param>
    /// <param name="progress">Another key that the transaction puts, without a condition or a lease, or null.</param>
    /// <param name="fence">The fence of the write, or null.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    Task<bool> TryCreateAllAsync(string keyspace, IReadOnlyList<KvLoadEntry> entries, KvLeaseId lease,
        KvLoadEntry? progress, KvFence? fence, CancellationToken cancellationToken);

    /// <summary>Raises a counter to a minimum.</summary>
    Task RaiseAsync(string keyspace, KvBytes key, long minimum, KvFence? fence, CancellationToken cancellationToken);

    /// <inheritdoc cref="KvKeyspace.LoadAsync"/>
    Task LoadAsync(string keyspace, IReadOnlyList<KvLoadEntry> entries, KvFence? fence,
        CancellationToken cancellationToken);

    /// <summary>Acquires a lock, and first revokes the leases of its holder and its waiters.</summary>
    Task<KvLock> TakeOverLockAsync(string name, CancellationToken cancellationToken);

    /// <summary>Releases a lock, or leaves it to expire if the cluster is unreachable.</summary>
    Task ReleaseLockAsync(KvLock held);

    Task DeleteAsync(string keyspace, KvBytes key, KvFence? fence, CancellationToken cancellationToken);

    Task DeletePrefixAsync(string keyspace, KvBytes prefix, KvFence? fence, CancellationToken cancellationToken);
}
