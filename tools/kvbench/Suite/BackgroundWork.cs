using System.Diagnostics;

namespace KvStore.Bench.Suite;

/// <summary>Waits for the checkpoints, space reclamation and compression that follow writes.</summary>
internal static class BackgroundWork
{
    private const double IdleCoresMax = 0.1;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(0.5), TimeLimit = TimeSpan.FromMinutes(10);

    /// <summary>Returns when the servers use almost no CPU time, and have no log file left to compress.</summary>
    public static async Task AwaitEndAsync(Workspace workspace, IServers servers)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < TimeLimit;)
        {
            var before = servers.CpuTime();
            await Task.Delay(Interval, workspace.Interrupted);
            if (servers.CpuTime() - before > IdleCoresMax * Interval) continue;
            if (servers is not LocalCluster cluster) return;
            // Earlier releases do not compress log files and lack this metric, so they have nothing pending.
            var pending = await NodeMetrics.ReadAsync(workspace, cluster.Nodes().Count(),
                "kvstore_log_compression_pending_bytes", cluster.BasePort);
            if (pending.All(series => series.Value == 0)) return;
        }
        throw new BenchException($"The nodes are still busy {TimeLimit.TotalMinutes} minutes after the last write.");
    }
}
