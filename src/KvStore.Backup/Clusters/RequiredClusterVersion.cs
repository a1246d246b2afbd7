using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>The cluster version that holds history and takes restores.</summary>
internal static class RequiredClusterVersion
{
    private const int Needed = 2;

    /// <exception cref="KvBackupException">The cluster has an earlier one.</exception>
    public static void Require(KvClusterMap map, string what)
    {
        if (map.ClusterVersion < Needed)
            throw new KvBackupException(KvBackupError.Failed,
                $"the cluster has version {map.ClusterVersion}; {what} from version {Needed} on: kvctl cluster upgrade");
    }
}
