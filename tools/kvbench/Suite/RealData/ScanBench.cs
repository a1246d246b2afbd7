using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite.RealData;

/// <summary>Compares the CPU time per scanned byte on a large node and on a node with a fiftieth of the data.</summary>
internal static class ScanBench
{
    private const int SizeRatio = 50;
    private const double RatioMax = 1.3;

    public static async Task<TargetResult> MeasureAsync(Workspace workspace, LargeNode large)
    {
        using var second = workspace.With(workspace.Options with { BasePort = workspace.Options.SecondPort });
        await using var small = await LargeNode.StartAsync(second, large.Records, []);
        await small.FillAsync(large.Keys / SizeRatio);
        await small.ScanAsync();
        var (diskReads, _) = await CacheWarmUp.RunAsync(workspace, nodes: 1, async _ =>
        {
            await large.ScanAsync();
            return large.Keys;
        });
        List<(double Large, double Small)> rounds = [];
        while (rounds.Count < workspace.Options.Rounds)
            rounds.Add((await MeasureAsync(large), await MeasureAsync(small)));
        var ratio = BenchTable.Median(rounds.Select(round => round.Large / round.Small));
        return new($"CPU time to scan {large.LiveBytes / 1e6:N0} MB of JSON, against {small.LiveBytes / 1e6:N0} MB",
            $"{ratio:N2} times: {BenchTable.Median(rounds.Select(round => round.Large)):N2} against "
            + $"{BenchTable.Median(rounds.Select(round => round.Small)):N2} ns per byte, with {diskReads:N2} disk "
            + "reads per record", null, $"at most {RatioMax} times", ratio <= RatioMax);

        // Returns nanoseconds per byte.
        async Task<double> MeasureAsync(LargeNode node)
        {
            var scans = await node.Cluster.MeasureAsync(() => LoadDriver.RunClosedAsync(node.ScanAsync,
                callers: 1, Task.Delay(TimeSpan.FromSeconds(workspace.Options.Seconds), workspace.Interrupted)));
            return 1000 * scans.RequireSuccess().ServerMicroseconds / node.LiveBytes;
        }
    }
}
