using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>
/// Runs steps that depend on the cluster map, and repeats them if the ranges or keyspaces change in the meantime.
/// </summary>
internal static class ClusterMapRetry
{
    private const int AttemptsMax = 50;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Runs a step, and repeats it with a new cluster map whenever one of its ranges has been split or merged.
    /// </summary>
    public static async Task<T> UseAsync<T>(IBackupCluster cluster, TimeProvider time,
        Func<KvClusterMap, Task<T>> step, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await UntilNoDropAsync(cluster, step, cancellationToken).ConfigureAwait(false);
            }
            catch (KvUnavailableException e) when (e.IsRangeReplaced && attempt < AttemptsMax)
            {
                await Task.Delay(Pause, time, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Repeats a step with a new map if it has failed because one of the keyspaces was dropped.</summary>
    public static async Task<T> UntilNoDropAsync<T>(IBackupCluster cluster, Func<KvClusterMap, Task<T>> step,
        CancellationToken cancellationToken)
    {
        var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await step(map).ConfigureAwait(false);
            }
            catch (KvException e) when (attempt < AttemptsMax
                && (e is KvNotFoundException || map.Keyspaces.Any(each => each.Created is not null)))
            {
                var before = map;
                map = await AfterAsync(e, cluster, cancellationToken).ConfigureAwait(false);
                // The step may have used a confirmed map, with keyspaces that the earlier map lacks.
                var hasNewDrops = e is KvNotFoundException && !DroppedIds(map).IsSubsetOf(DroppedIds(before));
                if (LiveIds(before).IsSubsetOf(LiveIds(map)) && !hasNewDrops) throw;
            }
        }
    }

    /// <summary>
    /// Returns a map that may explain a failure. A missing keyspace would end the whole backup, so that failure needs
    /// the current map. Other failures must not wait for a quorum of the meta group.
    /// </summary>
    public static Task<KvClusterMap> AfterAsync(KvException? failure, IBackupCluster cluster,
        CancellationToken cancellationToken) => failure is KvNotFoundException
        ? cluster.CurrentMapAsync(cancellationToken) : NewestAsync(cluster, cancellationToken);

    /// <summary>
    /// Returns the current map without depending on the meta group. While that group has no quorum, the map cannot
    /// change, and the newest map of any node takes the place of its answer.
    /// </summary>
    public static async Task<KvClusterMap> ConfirmAsync(IBackupCluster cluster, KvClusterMap known, TimeSpan waitMax,
        TimeProvider time, CancellationToken cancellationToken)
    {
        if (!GroupOutages.IsMetaGroupReported(known))
        {
            using var limit = new CancellationTokenSource(waitMax, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
            try
            {
                return await cluster.CurrentMapAsync(either.Token).WaitAsync(either.Token).ConfigureAwait(false);
            }
            catch (Exception e) when (e is KvException { IsTransient: true }
                || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                // The survey below needs no quorum.
            }
        }

        return await cluster.NewestMapAsync(known, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Asks every node for the map, because that of any single one may be outdated.</summary>
    public static async Task<KvClusterMap> NewestAsync(IBackupCluster cluster, CancellationToken cancellationToken)
    {
        var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        return await cluster.NewestMapAsync(map, cancellationToken).ConfigureAwait(false);
    }

    private static HashSet<ulong> DroppedIds(KvClusterMap map) =>
    [
        .. map.DroppedKeyspaces.Select(drop => drop.Id),
        .. map.Keyspaces.Where(keyspace => keyspace.IsDropping).Select(keyspace => keyspace.Id),
    ];

    private static HashSet<ulong> LiveIds(KvClusterMap map) =>
        [.. map.Keyspaces.Where(keyspace => !keyspace.IsDropping).Select(keyspace => keyspace.Id)];
}
