using System.Diagnostics;
using System.Globalization;

namespace KvStore.Bench.Suite.EtcdApi;

/// <summary>Runs Kubernetes' load on three etcd nodes and three KvStore nodes in turn, with the same client.</summary>
internal sealed class EtcdApiComparison(Workspace workspace)
{
    private const int LargeListObjects = 100_000;
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(0.5);

    private readonly SuiteOptions _options = workspace.Options;
    private readonly List<(Store Store, Load Load, int Callers, ObjectLoad Result)> _results = [];
    /// <summary>The peak resident memory of the largest node, through the writes and lists of the large list.</summary>
    private readonly Dictionary<Store, long> _peakBytes = [];

    private enum Store { Etcd, KvStore }

    /// <summary>Reads are measured first, because etcd's reads are slower after many writes.</summary>
    private enum Load { Get, List, Update, WatchedUpdate, LargeList }

    /// <exception cref="BenchException">etcd is missing, or a store gave a wrong answer.</exception>
    public async Task RunAsync(TextWriter output)
    {
        if (_options.Callers.Any(callers => callers > _options.Keys))
            throw new UsageException("--keys must be at least --callers, because each caller updates its own keys");
        var version = !_options.WithEtcd ? "no etcd" : ReferenceCluster.WantedEtcdVersion(_options)
            ?? throw new BenchException("etcd is not installed. Install it (Debian: etcd-server) or use --ours-only.");
        for (var round = 1; round <= _options.Rounds; round++)
        {
            Console.Error.WriteLine($"round {round}/{_options.Rounds}");
            await OnNewClustersAsync((store, port, _) => MeasureAsync(store, port));
        }
        await OnNewClustersAsync(MeasureLargeListAsync);
        output.WriteLine($"\n{Environment.ProcessorCount} cores, {version}; medians of {_options.Rounds} rounds of "
            + $"{_options.Seconds} s; {_options.Keys} objects of 2 KiB, clients and servers on the same machine.\n");
        output.WriteLine("| load | callers | etcd per second | etcd p99 | KvStore per second | KvStore p99 | ratio "
            + "| target | target met |");
        output.WriteLine("|---|---|---|---|---|---|---|---|---|");
        foreach (var (load, callers) in _results.Select(each => (each.Load, each.Callers)).Distinct())
            output.WriteLine(Row(load, callers));
        var peaks = _peakBytes.Select(peak => $"{peak.Key} {peak.Value >> 20} MiB");
        output.WriteLine($"\nPeak memory of the largest node with the large list: {string.Join(", ", peaks)}.");
    }

    private async Task OnNewClustersAsync(Func<Store, int, IEnumerable<Process>, Task> measure)
    {
        if (_options.WithEtcd)
        {
            using var etcd = ReferenceCluster.StartEtcd(workspace);
            await measure(Store.Etcd, _options.EtcdPort, etcd.Nodes());
        }
        using var ours = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);
        await measure(Store.KvStore, _options.BasePort, ours.Nodes());
    }

    private async Task MeasureLargeListAsync(Store store, int port, IEnumerable<Process> nodes)
    {
        Console.Error.WriteLine($"{store}: writing and listing {LargeListObjects} objects");
        using var objects =
            new ObjectStore(Workspace.Endpoints(port).Split(','), LargeListObjects, workspace.Interrupted);
        await objects.FillAsync();
        new Measurements(workspace).AwaitQuietDisk();
        for (var round = 0; round < _options.Rounds; round++)
            _results.Add((store, Load.LargeList, 1, await ObjectLoad.RunAsync(1, LargeListObjects,
                (caller, _) => objects.ListAllAsync(caller),
                Task.Delay(TimeSpan.FromSeconds(_options.Seconds), workspace.Interrupted))));
        _peakBytes[store] = nodes.Max(node => node.PeakWorkingSet64);
    }

    private async Task MeasureAsync(Store store, int port)
    {
        using var objects = new ObjectStore(Workspace.Endpoints(port).Split(','), _options.Keys, workspace.Interrupted);
        await objects.FillAsync();
        new Measurements(workspace).AwaitQuietDisk();
        await MeasureAsync(store, Load.Get, objects.GetAsync, () => Task.CompletedTask);
        await MeasureAsync(store, Load.List, objects.ListAsync, () => Task.CompletedTask);
        await using (var watch = await objects.WatchAsync())
            await MeasureAsync(store, Load.Update, objects.UpdateAsync,
                () => watch.AwaitRevisionAsync(objects.NewestRevision));
        await using var watchers = await ObjectWatchers.StartAsync(objects);
        await MeasureAsync(store, Load.WatchedUpdate, watchers.UpdateAsync, watchers.AwaitDeliveryAsync);
    }

    /// <param name="settle">Waits for the work that a measurement has left behind.</param>
    private async Task MeasureAsync(Store store, Load load, Func<int, int, Task> operation, Func<Task> settle)
    {
        await RunAsync(_options.Callers.Min(), WarmUp);
        foreach (var callers in _options.Callers)
        {
            var result = await RunAsync(callers, TimeSpan.FromSeconds(_options.Seconds));
            _results.Add((store, load, callers, result));
            Console.Error.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"  {store} {load}, {callers} callers: {result.PerSecond:N0} per second"));
        }

        async Task<ObjectLoad> RunAsync(int callers, TimeSpan time)
        {
            var end = Task.Delay(time, workspace.Interrupted);
            var result = await ObjectLoad.RunAsync(callers, _options.Keys, operation, end);
            await settle();
            return result;
        }
    }

    private string Row(Load load, int callers)
    {
        var (rate, p99) = Medians(Store.KvStore, load, callers);
        var isList = load is Load.List or Load.LargeList;
        var target = isList ? "ratio at least 2" : "ratio at least 2, lower p99";
        var name = load switch
        {
            Load.WatchedUpdate => $"update with {ObjectWatchers.Count} watchers",
            Load.LargeList => $"list of {LargeListObjects} objects",
            _ => load.ToString().ToLowerInvariant(),
        };
        var ours = string.Create(CultureInfo.InvariantCulture, $"{Rate(rate)} | {p99:N1} ms");
        if (!_options.WithEtcd) return $"| {name} | {callers} | | | {ours} | | {target} | |";
        var (etcdRate, etcdP99) = Medians(Store.Etcd, load, callers);
        var isMet = rate >= 2 * etcdRate && (isList || p99 < etcdP99);
        return string.Create(CultureInfo.InvariantCulture,
            $"| {name} | {callers} | {Rate(etcdRate)} | {etcdP99:N1} ms | {ours} | {rate / etcdRate:F2} | "
            + $"{target} | {(isMet ? "yes" : "no")} |");
    }

    private static string Rate(double perSecond) =>
        perSecond.ToString(perSecond < 10 ? "N2" : "N0", CultureInfo.InvariantCulture);

    private (double PerSecond, double P99) Medians(Store store, Load load, int callers)
    {
        var rounds = _results.Where(each => (each.Store, each.Load, each.Callers) == (store, load, callers))
            .Select(each => each.Result).ToList();
        return (Median(rounds.Select(round => round.PerSecond)), Median(rounds.Select(round => round.P99Milliseconds)));
    }

    private static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return (sorted[(sorted.Count - 1) / 2] + sorted[sorted.Count / 2]) / 2;
    }
}
