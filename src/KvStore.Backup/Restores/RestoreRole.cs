using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Backup.Standby;
using KvStore.Client.Standby;
using KvStore.Shared.Versions;

namespace KvStore.Backup.Restores;

/// <summary>
/// Closes a whole cluster to all writes except those of its restore. A bulk load cannot commit its progress, so a
/// resumed restore loads some keys again, which would undo a client's changes to them.
/// </summary>
/// <remarks>
/// No paused or killed run can close a cluster whose restore has finished. A run reads the role before it checks that
/// the marker still lacks keys, and changes only that role. The run that ends the keys changes the role afterwards.
/// </remarks>
internal sealed class RestoreRole(IBackupCluster cluster, RestoreMarker marker, RestoreLock restoreLock,
    TimeProvider time, Notices notices)
{
    /// <summary>Ends an unfinished restore, so that no run can continue it, and then opens the cluster.</summary>
    public static async Task AbandonAsync(IBackupCluster cluster, TimeProvider time, Notices notices,
        CancellationToken cancellationToken)
    {
        var target = RestoreTarget.WholeCluster;
        var marker = new RestoreMarker(cluster, target, notices);
        var restoreLock = new RestoreLock(cluster, target, notices);

        await restoreLock.TakeOverAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await marker.EndAsync(restoreLock.Fence, cancellationToken).ConfigureAwait(false);
            await new RestoreProgress(cluster, target, marker, restoreLock).DeleteAsync(cancellationToken)
                .ConfigureAwait(false);
            await new RestoreRole(cluster, marker, restoreLock, time, notices).OpenAsync(cancellationToken)
                .ConfigureAwait(false);
        }
        finally
        {
            await restoreLock.ReleaseAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Returns when every group refuses clients, or when another run has written all keys.</summary>
    public async Task CloseAsync(CancellationToken cancellationToken)
    {
        if (!await IsSupportedAsync(cancellationToken).ConfigureAwait(false))
        {
            notices.Inform($"below cluster version {ClusterFeature.ClosedRestores.Version}, the cluster stays open. "
                + "Keep clients away until the restore has finished.");
            return;
        }

        while (true)
        {
            var role = await cluster.Role.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            await marker.RefreshAsync(cancellationToken).ConfigureAwait(false);
            if (marker.WrittenKeys is not null) return;

            if (await TrySetLockAsync(role, restoreLock.Name, cancellationToken).ConfigureAwait(false)) return;
        }
    }

    /// <summary>
    /// Returns when every group accepts clients. The marker must be gone, or state that all keys are written. An open
    /// role is replaced too, because a killed run may not have reached every group.
    /// </summary>
    public async Task OpenAsync(CancellationToken cancellationToken)
    {
        if (!await IsSupportedAsync(cancellationToken).ConfigureAwait(false)) return;

        while (true)
        {
            var role = await cluster.Role.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            if (await TrySetLockAsync(role, "", cancellationToken).ConfigureAwait(false)) return;
        }
    }

    private async Task<bool> TrySetLockAsync(KvClusterRole role, string name, CancellationToken cancellationToken) =>
        await RoleClaim.TrySetAsync(cluster.Role, role, role with { RestoreLock = name }, time, cancellationToken)
            .ConfigureAwait(false) is not null;

    private async Task<bool> IsSupportedAsync(CancellationToken cancellationToken)
    {
        var map = await cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        return ClusterFeature.ClosedRestores.IsEnabledAt(map.ClusterVersion);
    }
}
