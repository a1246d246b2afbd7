using System.Diagnostics;

namespace KvStore.Bench.Suite.Scale;

/// <summary>Puts all load on one small range, and measures how long the cluster takes to spread it.</summary>
internal static class HotRangeBench
{
    private const int Keys = 10_000, PutsPerSecond = 3000;

    /// <summary>
    /// The load counts as spread when no group has served more than this fraction of the operations in
    /// <c>SamplesMin</c> consecutive samples.
    /// </summary>
    private const double ShareMax = 0.5;
    private const int SamplesMin = 5;
    private static readonly TimeSpan TimeMax = TimeSpan.FromMinutes(3), Poll = TimeSpan.FromSeconds(1);

    public static async Task<TargetResult> RunAsync(Workspace workspace)
    {
        var (keys, interrupted) = (new NumberedKeys("user/", Keys), workspace.Interrupted);
        // A fixed rate saturates only some machines, so the cluster is told to act on the rate alone.
        await using var cluster = await ScaleCluster.StartAsync(workspace, new() { ["BalanceUtilizationPercent"] = 0 });
        await keys.FillAsync(cluster.Keyspace, NumberedKeys.ValueBytes, interrupted);
        await using var load =
            await CheckedLoad.StartAsync(cluster.Keyspace, keys, PutsPerSecond);

        var clock = Stopwatch.StartNew();
        var (samples, share, groups) = (0, 1.0, 1);
        while (samples < SamplesMin && clock.Elapsed < TimeMax)
        {
            await Task.Delay(Poll, interrupted);
            var rates = (await cluster.ListRangesAsync(interrupted))
                .GroupBy(range => range.Range.Group, (_, ranges) => ranges.Sum(range => range.OperationsPerSecond ?? 0))
                .ToList();
            (share, groups) = (rates.Sum() > 0 ? rates.Max() / rates.Sum() : 1, rates.Count);
            samples = share <= ShareMax ? samples + 1 : 0;
        }
        var seconds = clock.Elapsed.TotalSeconds;
        await load.FinishAsync();

        return new TargetResult($"{PutsPerSecond:N0} puts per second concentrated on one range",
            $"after {seconds:0} s, the busiest of {groups} groups serves {share * 100:0} %; {load.Summary}",
            "split and spread (no group above 50 %) within 3 minutes", samples == SamplesMin)
        {
            Fault = load.Fault,
        };
    }
}
