using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>Runs steps that name the ranges of a cluster map, while ranges are being split and merged.</summary>
internal static class CurrentMap
{
    private const int AttemptsMax = 50;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>Repeats the step with a new map whenever one of its ranges has been replaced.</summary>
    public static async Task<T> UseAsync<T>(IBackupCluster cluster, TimeProvider time,
        Func<KvClusterMap, Task<T>> step, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
                return await step(map).ConfigureAwait(false);
            }
            catch (KvUnavailableException e) when (e.IsRangeReplaced && attempt < AttemptsMax)
            {
                await Task.Delay(Pause, time, cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
