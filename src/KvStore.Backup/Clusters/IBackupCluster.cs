using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Clusters;

/// <summary>All that backups and restores ask of a cluster, so that they run on a simulated one, too.</summary>
internal interface IBackupCluster
{
    IKvHistory History { get; }

    Task<KvClusterMap> MapAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="KvCluster.ReadRangeAsync"/>
    IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision, KvBytes start,
        CancellationToken cancellationToken);

    IAsyncEnumerable<KvLeaseId> ListLeasesAsync(CancellationToken cancellationToken);

    /// <summary>Null: it has ended.</summary>
    Task<BackupLease?> FindLeaseAsync(KvLeaseId lease, CancellationToken cancellationToken);

    /// <summary>A lease of the group that holds a key, which nobody keeps alive.</summary>
    Task<KvLeaseId> GrantAsync(TimeSpan timeToLive, string keyspace, KvBytes near, CancellationToken cancellationToken);

    /// <summary>Users and roles; empty: there are none.</summary>
    Task<byte[]> ExportUsersAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="KvCluster.StartAboveAsync"/>
    Task StartAboveAsync(ulong number, ulong leaseNumber, CancellationToken cancellationToken);

    Task<long> CountAsync(string keyspace, KvBytes prefix, CancellationToken cancellationToken);

    Task<string?> GetAsync(string keyspace, KvBytes key, CancellationToken cancellationToken);

    Task PutAsync(string keyspace, KvBytes key, KvBytes value, KvWriteOptions? options,
        CancellationToken cancellationToken);

    Task DeleteAsync(string keyspace, KvBytes key, CancellationToken cancellationToken);
}
