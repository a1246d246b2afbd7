namespace KvStore.Bench.Suite.EtcdApi;

/// <summary>Runs Kubernetes' load on three etcd nodes and three KvStore nodes in turn, with the same client.</summary>
internal sealed class EtcdApiComparison(Workspace workspace)
{
    private const int LargeListObjects = 100_000;
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(0.5);

    private readonly SuiteOptions _options = workspace.Options;
    private readonly List<(Store Store, Load Load, int Callers, LoadResult Result)> _results = [];
    /// <summary>
    /// For each store, the highest peak resident memory of any node, measured after the objects of the large list have
    /// been written and listed.
    /// </summary>
    private readonly Dictionary<Store, long> _peakBytes = [];

    private enum Store { Etcd, KvStore }

    /// <summary>Reads are measured first, because etcd's reads are slower after many writes.</summary>
    private enum Load { Get, List, Update, WatchedUpdate, LargeList }

    /// <exception cref="BenchException">etcd is missing, or a store gave a wrong answer.</exception>
    public async Task RunAsync(TextWriter output)
    {
        if (_options.Callers.Any(callers => callers > _options.Keys))
            throw new UsageException("--keys must be at least --callers, because each caller updates its own keys");
        var version = _options.Etcd.IsExcluded ? "no etcd" : _options.Etcd.Version
            ?? throw new BenchException("etcd is not installed. Install it (Debian: etcd-server) or use --ours-only.");
        await MeasureRoundsAsync(Load.Get, Load.List, Load.Update, Load.WatchedUpdate);
        await OnNewClustersAsync(MeasureLargeListAsync);
        output.WriteLine($"\n{Environment.ProcessorCount} cores, {version}; medians of {_options.Rounds} rounds of "
            + $"{_options.Seconds} s; {_options.Keys} objects of 2 KiB, clients and servers on the same machine. "
            + "CPU is the CPU time of all servers per operation.\n");
        output.WriteLine("| load | callers | etcd per second | etcd p99 | etcd CPU | KvStore per second | KvStore p99 "
            + "| KvStore CPU | ratio | target | target met |");
        output.WriteLine("|---|---|---|---|---|---|---|---|---|---|---|");
        foreach (var (load, callers) in _results.Select(each => (each.Load, each.Callers)).Distinct())
            output.WriteLine(Row(load, callers));
        var peaks = _peakBytes.Select(peak => $"{peak.Key} {peak.Value >> 20} MiB");
        output.WriteLine($"\nPeak memory of the largest node with the large list: {string.Join(", ", peaks)}.");
    }

    /// <summary>Measures only the gets and updates, as rows of a <see cref="TargetTable"/>.</summary>
    public async Task<List<TargetResult>> MeasureGetsAndUpdatesAsync(double ratioMin)
    {
        Load[] loads = [Load.Get, Load.Update];
        await MeasureRoundsAsync(loads);
        return
        [
            .. from load in loads
            from callers in _options.Callers
            select Throughput.AgainstEtcd($"etcd API {load.ToString().ToLowerInvariant()}s, {callers} callers",
                Rounds(Store.KvStore, load, callers).ConvertAll(round => round.Throughput),
                Rounds(Store.Etcd, load, callers).ConvertAll(round => round.Throughput), ratioMin),
        ];
    }

    private async Task MeasureRoundsAsync(params Load[] loads)
    {
        for (var round = 1; round <= _options.Rounds; round++)
        {
            Console.Error.WriteLine($"round {round}/{_options.Rounds}");
            await OnNewClustersAsync((store, port, servers) => MeasureAsync(store, port, servers, loads));
        }
    }

    private async Task OnNewClustersAsync(Func<Store, int, IServers, Task> measure)
    {
        if (_options.WithEtcd)
        {
            using var etcd = ReferenceCluster.StartEtcd(workspace);
            await measure(Store.Etcd, _options.EtcdPort, etcd);
        }
        using var ours = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);
        await measure(Store.KvStore, _options.BasePort, ours);
    }

    private async Task MeasureLargeListAsync(Store store, int port, IServers servers)
    {
        Console.Error.WriteLine($"{store}: writing and listing {LargeListObjects} objects");
        using var objects =
            new ObjectStore(Workspace.Endpoints(port).Split(','), LargeListObjects, workspace.Interrupted);
        await objects.FillAsync();
        new Measurements(workspace).AwaitQuietDisk();
        for (var round = 0; round < _options.Rounds; round++)
            _results.Add((store, Load.LargeList, 1, await servers.MeasureAsync(() => objects.RepeatAsync(
                (caller, _) => objects.ListAllAsync(caller), callers: 1,
                Task.Delay(TimeSpan.FromSeconds(_options.Seconds), workspace.Interrupted)))));
        _peakBytes[store] = servers.Nodes().Max(node => node.PeakWorkingSet64);
    }

    private async Task MeasureAsync(Store store, int port, IServers servers, Load[] loads)
    {
        using var objects = new ObjectStore(Workspace.Endpoints(port).Split(','), _options.Keys, workspace.Interrupted);
        await objects.FillAsync();
        new Measurements(workspace).AwaitQuietDisk();
        await MeasureLoadAsync(Load.Get, objects.GetAsync, () => Task.CompletedTask);
        if (loads.Contains(Load.List)) await MeasureLoadAsync(Load.List, objects.ListAsync, () => Task.CompletedTask);
        await using (var watch = await objects.WatchAsync())
            await MeasureLoadAsync(Load.Update, objects.UpdateAsync,
                () => watch.AwaitRevisionAsync(objects.NewestRevision));
        if (!loads.Contains(Load.WatchedUpdate)) return;
        await using var watchers = await ObjectWatchers.StartAsync(objects);
        await MeasureLoadAsync(Load.WatchedUpdate, watchers.UpdateAsync, watchers.AwaitDeliveryAsync);

        // The parameter "settle" waits for the background work that a measurement has left behind.
        async Task MeasureLoadAsync(Load load, Func<int, int, Task> operation, Func<Task> settle)
        {
            await RunAsync(_options.Callers.Min(), WarmUp);
            foreach (var callers in _options.Callers)
            {
                var result =
                    await servers.MeasureAsync(() => RunAsync(callers, TimeSpan.FromSeconds(_options.Seconds)));
                _results.Add((store, load, callers, result));
                Console.Error.WriteLine($"  {store} {load}, {callers} callers: {result.Throughput}");
            }

            async Task<LoadResult> RunAsync(int callers, TimeSpan time)
            {
                var result = await objects.RepeatAsync(operation, callers, Task.Delay(time, workspace.Interrupted));
                await settle();
                return result;
            }
        }
    }

    private string Row(Load load, int callers)
    {
        var (rate, p99, ours) = Medians(Store.KvStore, load, callers);
        var isList = load is Load.List or Load.LargeList;
        var target = isList ? "ratio at least 2" : "ratio at least 2, lower p99";
        var name = load switch
        {
            Load.WatchedUpdate => $"update with {ObjectWatchers.Count} watchers",
            Load.LargeList => $"list of {LargeListObjects} objects",
            _ => load.ToString().ToLowerInvariant(),
        };
        if (!_options.WithEtcd) return $"| {name} | {callers} | | | | {ours} | | {target} | |";
        var (etcdRate, etcdP99, etcd) = Medians(Store.Etcd, load, callers);
        var isMet = rate >= 2 * etcdRate && (isList || p99 < etcdP99);
        return $"| {name} | {callers} | {etcd} | {ours} | {rate / etcdRate:F2} | {target} | {(isMet ? "yes" : "no")} |";
    }

    private (double PerSecond, double P99, string Cells) Medians(Store store, Load load, int callers)
    {
        var rounds = Rounds(store, load, callers);
        var (rate, cpu) = Throughput.Median(rounds.ConvertAll(round => round.Throughput));
        var p99 = BenchTable.Median(rounds.Select(round => round.P99));
        return (rate, p99, $"{(rate < 10 ? $"{rate:N2}" : $"{rate:N0}")} | {p99:N1} ms | {cpu:N0} µs");
    }

    private List<LoadResult> Rounds(Store store, Load load, int callers) =>
        _results.FindAll(each => (each.Store, each.Load, each.Callers) == (store, load, callers))
            .ConvertAll(each => each.Result);
}
