using KvStore.Client;
using KvStore.Shared.Versions;

namespace KvStore.Backup.Clusters;

/// <summary>Refuses work that needs a higher cluster version.</summary>
internal static class FeatureChecks
{
    /// <exception cref="KvBackupException">The cluster version is too low.</exception>
    public static void Require(this KvClusterMap map, ClusterFeature feature)
    {
        if (!feature.IsEnabledAt(map.ClusterVersion))
            throw new KvBackupException(KvBackupError.Failed, feature.UpgradeMessage(map.ClusterVersion));
    }
}
