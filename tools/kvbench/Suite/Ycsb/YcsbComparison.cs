namespace KvStore.Bench.Suite.Ycsb;

/// <summary>Runs YCSB workloads on KvStore and etcd in turn. Each workload gets new clusters in every round.</summary>
internal sealed class YcsbComparison(Workspace workspace, YcsbOptions ycsb)
{
    private readonly SuiteOptions _options = workspace.Options;
    private readonly YcsbClusters _clusters = new(workspace);
    private readonly List<Sample> _samples = [];

    /// <param name="Ratio">KvStore's throughput divided by etcd's in the same round, or null for etcd itself.</param>
    private sealed record Sample(Workload Workload, string Load, string Store, LoadResult Result, double? Ratio);

    /// <exception cref="BenchException">An operation failed, or a store fell far behind the fixed rate.</exception>
    public async Task RunAsync(TextWriter output)
    {
        await MeasureRoundsAsync();
        output.WriteLine($"\nYCSB: {_clusters.Setup}; medians of {_options.Rounds} rounds of {_options.Seconds} s.\n");
        output.WriteLine(
            "| workload | load | store | ops/s | p50 ms | p99 ms | p99.9 ms | server CPU µs | ops/s × etcd |");
        output.WriteLine("|---|---|---|---|---|---|---|---|---|");
        foreach (var rounds in _samples.GroupBy(sample => (sample.Workload, sample.Load, sample.Store)))
        {
            var (workload, load, store) = rounds.Key;
            var ratios = rounds.Select(sample => sample.Ratio).OfType<double>().ToList();
            var ratio = ratios.Count == 0 ? "" : $"{BenchTable.Median(ratios):F1}";
            output.WriteLine($"| {workload.Name}: {workload.Description} | {load} | {store} "
                + $"| {Median(r => r.PerSecond):N0} | {Median(r => r.P50):N2} | {Median(r => r.P99):N2} "
                + $"| {Median(r => r.P999):N2} | {Median(r => r.ServerMicroseconds):N1} | {ratio} |");

            double Median(Func<LoadResult, double> figure) => BenchTable.Median(rounds.Select(s => figure(s.Result)));
        }
    }

    /// <summary>Measures the workloads as rows of a <see cref="TargetTable"/>.</summary>
    public async Task<List<TargetResult>> MeasureTargetsAsync(double ratioMin)
    {
        await MeasureRoundsAsync();
        return
        [
            .. from sample in _samples
            group sample by $"YCSB {sample.Workload.Name}, {sample.Load}" into rounds
            let ofEtcd = rounds.ToLookup(sample => sample.Store == "etcd", sample => sample.Result.Throughput)
            select Throughput.AgainstEtcd(rounds.Key, [.. ofEtcd[false]], [.. ofEtcd[true]], ratioMin),
        ];
    }

    private async Task MeasureRoundsAsync()
    {
        for (var round = 1; round <= _options.Rounds; round++)
        foreach (var workload in ycsb.Workloads)
        {
            Console.Error.WriteLine($"workload {workload.Name}, round {round}/{_options.Rounds}");
            await _clusters.RunAsync(tables => MeasureAsync(tables, workload));
        }
    }

    private async Task MeasureAsync(RecordTable[] tables, Workload workload)
    {
        if (ycsb.Rate is { } rate)
        {
            await CompareAsync($"{rate:N0} per second", table => _clusters.MeasureOpenAsync(table, workload, rate));
            return;
        }
        foreach (var callers in _options.Callers)
            await CompareAsync($"{callers} callers", table => _clusters.MeasureClosedAsync(table, workload, callers));

        async Task CompareAsync(string load, Func<RecordTable, Task<LoadResult>> measure)
        {
            List<Sample> samples = [];
            foreach (var table in tables)
            {
                var result = await measure(table);
                if (result.Fault is { } fault)
                    throw new BenchException($"Workload {workload.Name} failed on {table.StoreName}: {fault}");
                Console.Error.WriteLine($"  {table.StoreName}, {load}: {result.Throughput}");
                samples.Add(new Sample(workload, load, table.StoreName, result, Ratio: null));
            }
            if (samples is [var ours, var etcd])
                samples[0] = ours with { Ratio = ours.Result.PerSecond / etcd.Result.PerSecond };
            _samples.AddRange(samples);
        }
    }
}
