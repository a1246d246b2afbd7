using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>Finds the leases that belong to etcd keyspaces, which are not among the ordinary leases.</summary>
internal static class KeyspaceLeases
{
    /// <summary>The names of the keyspaces that can have leases of their own.</summary>
    public static IEnumerable<string> Keyspaces(KvClusterMap map) =>
        map.Keyspaces.Where(keyspace => keyspace.IsEtcd).Select(keyspace => keyspace.Name);

    /// <summary>
    /// Looks up a lease of an etcd keyspace. Returns null if the keyspace has no such lease, or has been dropped.
    /// </summary>
    public static async Task<BackupLease?> FindAsync(IBackupCluster cluster, string keyspace, KvLeaseId lease,
        CancellationToken cancellationToken)
    {
        try
        {
            var status = await cluster.LeasesOf(keyspace).TimeToLiveAsync(lease, cancellationToken)
                .ConfigureAwait(false);
            return new BackupLease(BackupLease.NameIn(keyspace, lease.ToString()),
                (long)status.TimeToLive.TotalMilliseconds, (long)status.Remaining.TotalMilliseconds,
                Ambient.Time.GetUtcNow());
        }
        catch (KvException e) when (e is KvLeaseNotFoundException or KvNotFoundException)
        {
            return null;
        }
    }
}
