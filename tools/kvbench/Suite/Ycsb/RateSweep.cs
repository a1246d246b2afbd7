namespace KvStore.Bench.Suite.Ycsb;

/// <summary>Raises the rate of an open loop until each store is saturated, and draws the latencies.</summary>
internal sealed class RateSweep(Workspace workspace, YcsbOptions ycsb)
{
    private const double Step = 1.4, SustainedShare = 0.95;

    /// <summary>
    /// A store's sweep stops after it fails to sustain this many consecutive rates. A single failure can be a stall
    /// that has nothing to do with the rate.
    /// </summary>
    private const int MissesInRowMax = 2;

    private readonly YcsbClusters _clusters = new(workspace);
    private readonly Workload _workload = ycsb.Workloads.Single();
    private readonly List<(string Store, LoadResult Result)> _sustained = [];

    /// <exception cref="BenchException">No rate was sustained.</exception>
    public async Task RunAsync(TextWriter output)
    {
        var title = $"YCSB workload {_workload.Name}: {_workload.Description}";
        output.WriteLine($"\n{title}; {_clusters.Setup}; {workspace.Options.Seconds} s per rate.\n");
        output.WriteLine("| store | offered ops/s | ops/s | p50 ms | p99 ms | p99.9 ms | server CPU µs | sustained |");
        output.WriteLine("|---|---|---|---|---|---|---|---|");
        await _clusters.RunAsync(tables => SweepAsync(tables, output));
        if (_sustained.Count == 0) throw new BenchException("No store sustained the first rate. Lower --rate.");
        var path = ycsb.ChartFile
            ?? $"{Directory.CreateDirectory($"{workspace.Checkout.Root}/artifacts").FullName}/latency.svg";
        new LatencyChart(_sustained).Draw(title, _clusters.Setup).Save(path);
        output.WriteLine($"\nThe chart is in {path}.");
    }

    private async Task SweepAsync(RecordTable[] tables, TextWriter output)
    {
        var misses = new int[tables.Length];
        for (var rate = ycsb.Rate!.Value; rate <= ycsb.RateMax && misses.Min() < MissesInRowMax; rate *= Step)
        foreach (var (index, table) in tables.Index().Where(each => misses[each.Index] < MissesInRowMax))
        {
            var result = await _clusters.MeasureOpenAsync(table, _workload, rate);
            var isSustained = result.Fault is null && result.PerSecond >= SustainedShare * rate;
            output.WriteLine($"| {table.StoreName} | {rate:N0} | {result.PerSecond:N0} | {result.P50:N2} "
                + $"| {result.P99:N2} | {result.P999:N2} | {result.ServerMicroseconds:N1} "
                + $"| {(isSustained ? "yes" : result.Fault ?? "no")} |");
            misses[index] = isSustained ? 0 : misses[index] + 1;
            if (isSustained) _sustained.Add((table.StoreName, result));
        }
    }
}
