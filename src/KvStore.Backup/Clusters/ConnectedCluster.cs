using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Leases;

namespace KvStore.Backup.Clusters;

/// <summary>A real cluster, by the SDK.</summary>
internal sealed class ConnectedCluster(KvClient client) : IBackupCluster
{
    public IKvHistory History => client.Cluster.History;

    public Task<KvClusterMap> MapAsync(CancellationToken cancellationToken) =>
        client.Cluster.MapAsync(cancellationToken);

    public IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision, KvBytes start,
        CancellationToken cancellationToken) =>
        client.Cluster.ReadRangeAsync(range, revision, start, cancellationToken);

    public IAsyncEnumerable<KvLeaseId> ListLeasesAsync(CancellationToken cancellationToken) =>
        client.Leases.ListAsync(cancellationToken);

    public async Task<BackupLease?> FindLeaseAsync(KvLeaseId lease, CancellationToken cancellationToken)
    {
        try
        {
            var status =
                await client.Leases.TimeToLiveAsync(lease, cancellationToken: cancellationToken).ConfigureAwait(false);
            return new BackupLease(lease.ToString(), (long)status.TimeToLive.TotalMilliseconds,
                (long)status.Remaining.TotalMilliseconds, DateTimeOffset.UtcNow);
        }
        catch (KvLeaseNotFoundException)
        {
            return null;
        }
    }

    public async Task<KvLeaseId> GrantAsync(TimeSpan timeToLive, string keyspace, KvBytes near,
        CancellationToken cancellationToken) =>
        await client.Leases.GrantUnattendedAsync(timeToLive, new KvLeaseOptions { Keyspace = keyspace, NearKey = near },
            cancellationToken).ConfigureAwait(false);

    public Task<byte[]> ExportUsersAsync(CancellationToken cancellationToken) =>
        client.Users.ExportAsync(cancellationToken);

    public Task StartAboveAsync(ulong number, ulong leaseNumber, CancellationToken cancellationToken) =>
        client.Cluster.StartAboveAsync(number, leaseNumber, cancellationToken);

    public async Task<long> CountAsync(string keyspace, KvBytes prefix, CancellationToken cancellationToken) =>
        await client.Keyspace(keyspace).CountAsync(KvRange.Prefix(prefix), cancellationToken).ConfigureAwait(false);

    public async Task<string?> GetAsync(string keyspace, KvBytes key, CancellationToken cancellationToken) =>
        await client.Keyspace(keyspace).GetStringAsync(key, cancellationToken).ConfigureAwait(false);

    public async Task PutAsync(string keyspace, KvBytes key, KvBytes value, KvWriteOptions? options,
        CancellationToken cancellationToken) =>
        await client.Keyspace(keyspace).PutAsync(key, value, options, cancellationToken).ConfigureAwait(false);

    public async Task DeleteAsync(string keyspace, KvBytes key, CancellationToken cancellationToken) =>
        await client.Keyspace(keyspace).DeleteAsync(key, cancellationToken).ConfigureAwait(false);
}
