using KvStore.Client;

namespace KvStore.Bench.Suite.Regions;

/// <summary>Measures clusters that span three simulated regions.</summary>
internal sealed class RegionBench(Workspace workspace, Sizes options)
{
    private const double PutRatioMin = 0.8;
    private static readonly int[] PutCallers = [256, 4096];
    private static readonly TimeSpan RoundTrip = RegionLayout.Distant.RoundTrip, Jitter = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(1);

    public async Task<List<TargetResult>> MeasureBudgetsAsync()
    {
        await using var cluster = await RegionCluster.StartAsync(workspace, RegionLayout.Distant);
        return
        [
            .. await new BudgetBench(cluster, options, RegionLayout.Home, workspace.Interrupted).RunAsync(),
            .. await new BudgetBench(cluster, options, RegionLayout.Away, workspace.Interrupted).RunAsync(),
        ];
    }

    public async Task<List<TargetResult>> MeasurePutsAsync()
    {
        var loopback = await MeasurePutRatesAsync(RegionLayout.Loopback);
        var distant = await MeasurePutRatesAsync(RegionLayout.Distant);
        return [.. PutCallers.Select(callers => Result(callers, distant[callers], loopback[callers]))];

        static TargetResult Result(int callers, double rate, double overLoopback)
        {
            var byBudget = callers / RoundTrip.TotalSeconds;
            var least = PutRatioMin * Math.Min(byBudget, overLoopback);
            return new($"puts from {RegionLayout.Home} with {callers:N0} callers",
                $"{rate:N0} per second ({overLoopback:N0} over loopback)", null,
                $"at least {least:N0}, which is {100 * PutRatioMin}% of "
                + (byBudget <= overLoopback ? "callers ÷ budget" : "the rate over loopback"), rate >= least);
        }
    }

    /// <summary>Returns the median rate for each number of callers.</summary>
    private async Task<Dictionary<int, double>> MeasurePutRatesAsync(RegionLayout layout)
    {
        await using var cluster = await RegionCluster.StartAsync(workspace, layout);
        await using var client = await cluster.ConnectFromAsync(RegionLayout.Home);
        Dictionary<int, double> medians = [];
        foreach (var callers in PutCallers)
        {
            await RateAsync(callers, WarmUp);
            List<double> rates = [];
            while (rates.Count < options.Rounds)
                rates.Add(await RateAsync(callers, TimeSpan.FromSeconds(options.Seconds)));
            medians[callers] = BenchTable.Median(rates);
        }
        return medians;

        async Task<double> RateAsync(int callers, TimeSpan time)
        {
            var load = await LoadDriver.RunClosedAsync(() => cluster.PutRandomKeyAsync(client), callers,
                Task.Delay(time, workspace.Interrupted));
            Console.Error.WriteLine($"  {callers} callers at {layout.RoundTrip.TotalMilliseconds} ms: "
                + $"{load.PerSecond:N0} per second, p50 {load.P50:N1} ms");
            return load.Fault is { } fault ? throw new BenchException($"A put failed: {fault}") : load.PerSecond;
        }
    }

    /// <summary>
    /// Counts the elections under network jitter. The groups are idle for the first half of the time, so that only
    /// heartbeats prevent elections, and under load for the second half.
    /// </summary>
    public async Task<TargetResult> MeasureJitterAsync()
    {
        await using var cluster =
            await RegionCluster.StartAsync(workspace, RegionLayout.Distant with { Jitter = Jitter });
        var (nodes, half) = ((await cluster.MapAsync()).Nodes, TimeSpan.FromSeconds(options.JitterSeconds / 2));
        var before = SumOfTerms(await cluster.StatusOfAsync(nodes));
        await Task.Delay(half, workspace.Interrupted);
        var load = await cluster.RunUnderLoadAsync(options.Rate, () => Task.Delay(half, workspace.Interrupted));
        var elections = SumOfTerms(await cluster.StatusOfAsync(nodes)) - before;
        return new($"{options.JitterSeconds:N0} s with jitter of {Jitter.TotalMilliseconds} ms, half of it under load",
            $"{elections} elections; {(load.Fault is { } fault ? $"a put failed: {fault}" : $"p99 {load.P99:N0} ms")}",
            null, "no election", elections == 0 && load.Fault is null);
    }

    /// <summary>
    /// Sums the Raft terms of all groups. Every election raises a term, so the growth of the sum counts elections.
    /// </summary>
    private static long SumOfTerms(KvNodeStatus[] nodes) => nodes.SelectMany(node => node.Replicas)
        .GroupBy(replica => replica.Group).Sum(group => (long)group.Max(replica => replica.Term));
}
