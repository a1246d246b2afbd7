using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>Checks for the cluster version that introduced retention holds and restore.</summary>
internal static class RequiredClusterVersion
{
    private const int Version = 2;

    /// <exception cref="KvBackupException">The cluster has an earlier version.</exception>
    public static void Require(KvClusterMap map, string feature)
    {
        if (map.ClusterVersion < Version)
            throw new KvBackupException(KvBackupError.Failed,
                $"{feature} requires cluster version {Version}, but the cluster has version {map.ClusterVersion}. "
                + "Run kvctl cluster upgrade.");
    }
}
