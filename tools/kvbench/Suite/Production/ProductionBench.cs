namespace KvStore.Bench.Suite.Production;

/// <summary>
/// Measures puts with leaders spread over all nodes, put latency during maintenance, and many clients connecting at
/// once. Prints each result beside its target.
/// </summary>
internal sealed class ProductionBench(Workspace workspace, Floors floors)
{
    private static readonly int[] Callers = [64, 256];

    /// <summary>The throughput that puts should reach, as a multiple of etcd's.</summary>
    private static readonly (string Target, int Callers, double Ratio)[] PutTargets =
        [("session", 64, 6), ("session", 256, 10), ("unary", 64, 3), ("unary", 256, 3)];

    private readonly SuiteOptions _options = workspace.Options;

    public async Task RunAsync(TextWriter output)
    {
        var etcdVersion = _options.Etcd.Version;
        List<TargetResult> rows = etcdVersion is null ? [] : [.. MeasurePuts(etcdVersion)];
        rows.AddRange(await MaintenanceBench.RunAsync(workspace));
        TargetTable.Write(output,
            $"Production setup: {Environment.ProcessorCount} cores, {etcdVersion ?? "no etcd"}; nodes "
            + $"that lead groups: {(int)_options.Leaders}; the ratios to etcd are medians of {_options.Rounds} rounds "
            + $"of {_options.Seconds} s.", rows);
    }

    private IEnumerable<TargetResult> MeasurePuts(string etcdVersion)
    {
        var measurements = new Measurements(workspace);
        for (var round = 1; round <= _options.Rounds; round++)
        {
            Console.Error.WriteLine($"puts, round {round}/{_options.Rounds}");
            using var ours = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);
            using var etcdNodes = ReferenceCluster.StartEtcd(workspace);
            var etcd = etcdNodes.AwaitLeader();
            foreach (var callers in Callers)
            {
                measurements.Run(etcd, "put", callers);
                measurements.Run(ours.Target("session"), "put", callers);
                measurements.Run(ours.Target("unary"), "put", callers);
            }
        }
        var table = measurements.Table;
        if (_options.Leaders == LeaderPlacement.Spread) floors.Add(table, _options.Leaders, Callers, etcdVersion);
        return
            from put in PutTargets
            let ratio = table.ThroughputRatio(put.Target, "put", put.Callers)
            let cpu = $"{table.ServerMicrosecondsPerPut(put.Target, put.Callers):N1} against "
                + $"{table.ServerMicrosecondsPerPut("etcd", put.Callers):N1} µs of server CPU time each"
            select new TargetResult($"{put.Target} puts, {put.Callers} callers",
                $"{(ratio is null ? "failed" : $"{ratio:F1} times etcd, with {cpu}")}", $"at least {put.Ratio} times",
                ratio >= put.Ratio);
    }
}
