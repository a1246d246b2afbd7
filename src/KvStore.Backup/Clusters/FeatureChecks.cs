using KvStore.Shared.Versions;

namespace KvStore.Backup.Clusters;

/// <summary>Refuses work that needs a higher cluster version.</summary>
internal static class FeatureChecks
{
    /// <summary>Asks all nodes before it refuses, because one of them may have missed the upgrade.</summary>
    /// <exception cref="KvBackupException">The cluster version is too low.</exception>
    public static async Task RequireAsync(this IBackupCluster cluster, ClusterFeature feature,
        CancellationToken cancellationToken)
    {
        var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        if (feature.IsEnabledAt(map.ClusterVersion)) return;

        map = await cluster.NewestMapAsync(map, cancellationToken).ConfigureAwait(false);
        if (!feature.IsEnabledAt(map.ClusterVersion))
            throw new KvBackupException(KvBackupError.Failed, feature.UpgradeMessage(map.ClusterVersion));
    }
}
