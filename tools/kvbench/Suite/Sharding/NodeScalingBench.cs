namespace KvStore.Bench.Suite.Sharding;

/// <summary>
/// Compares the capacity of a large cluster with that of one group on three nodes. One machine cannot show a higher
/// rate with more nodes, but the busiest node's CPU time per operation limits the rate that separate machines could
/// reach. The control consists of independent clusters, which scale perfectly, and so shows the gain that this method
/// reports for perfect scaling.
/// </summary>
internal sealed class NodeScalingBench(Workspace workspace) : IAsyncDisposable
{
    private const int NodesPerCluster = 3, SdkCalls = 5000;

    private readonly SuiteOptions _options = workspace.Options;
    private readonly int _nodes = workspace.Sizes.Nodes;
    private readonly Resources _opened = new();
    private Task<Layout>? _large;
    private Task<(Layout One, Layout Control)>? _independent;

    private enum Routing { ToLeaders, ToAllNodes }

    /// <param name="Data">The data of each cluster. The callers are divided among the clusters.</param>
    private sealed record Layout(string Name, CapacityMeter Meter, params ShardedData[] Data);

    private sealed record Load(string Name, Layout Layout, Func<ShardedData, int, ValueTask> Call,
        Routing Routing = Routing.ToLeaders)
    {
        public List<CapacityMeter.Round> Rounds { get; } = [];

        public string Route => Routing == Routing.ToLeaders ? "calls to the leader" : "calls to all nodes";

        public double Capacity => Median(round => round.Capacity);

        public double Median(Func<CapacityMeter.Round, double> figure) => BenchTable.Median(Rounds.Select(figure));

        public double RatioTo(Load baseline) =>
            BenchTable.Median(Rounds.Zip(baseline.Rounds, (ours, other) => ours.Capacity / other.Capacity));
    }

    private int Callers => _options.Callers[0];

    private Task<Layout> Large => _large ??= StartLargeAsync();

    private Task<(Layout One, Layout Control)> Independent => _independent ??= StartIndependentAsync();

    public static string Describe(SuiteOptions options) =>
        $"{options.Callers[0]} HTTP callers per three nodes, or a quarter of that for gets. "
        + "Capacity is the calculated rate with one core per node. Counts are those of all nodes.";

    public ValueTask DisposeAsync() => _opened.DisposeAsync();

    /// <summary>Gets are not batched, so more callers would only add connections.</summary>
    public Task<List<TargetResult>> MeasureGetsAsync() =>
        CompareAsync("gets", (data, caller) => data.GetAsync(caller), Math.Max(1, Callers / 4));

    public Task<List<TargetResult>> MeasurePutsAsync() =>
        CompareAsync("puts", (data, caller) => data.PutAsync(caller), Callers);

    public Task<List<TargetResult>> MeasureInsertsAsync() =>
        CompareAsync("inserts with global indexes", InsertAsync, Callers);

    public async Task<List<TargetResult>> MeasureTransfersAsync() =>
        await CompareAsync("transfers between random keys", (data, caller) => data.TransferAsync(caller), Callers,
            new Load("transfers within a group", await Large, (data, i) => data.TransferWithinTenantAsync(i)));

    public async Task<List<TargetResult>> MeasureTenantsAsync(double commitsMax, double overGlobalMin,
        double overOneMin)
    {
        var large = await Large;
        var tenants = large with { Data = [await large.Data[0].WithTenantIndexesAsync(workspace.Interrupted)] };
        await large.Data[0].Cluster.SpreadLeadersAsync();
        Load local = new("inserts with per-tenant indexes", tenants, InsertAsync),
            global = new("inserts with global indexes", large, InsertAsync);
        var (_, best) = await MeasureBesideOneGroupAsync(global.Name, InsertAsync, Callers, local, global);
        var commits = local.Median(round => round.Counts[CapacityMeter.TwoPhaseCommits]);
        return
        [
            Report(best), Report(global, best), Report(local, best),
            new("two-phase commits per insert into balanced tenants", $"{commits:0.###}", $"at most {commitsMax}",
                commits <= commitsMax),
            AtLeast("spread global indexes", local.RatioTo(global), overGlobalMin),
            AtLeast("three nodes with one group", local.RatioTo(best), overOneMin),
        ];

        TargetResult AtLeast(string baseline, double ratio, double min) =>
            new($"capacity of those inserts on {_nodes} nodes, against {baseline}", $"{ratio:N2} times",
                $"at least {min} times", ratio >= min);
    }

    /// <summary>The count includes the first calls of the new client, from which it learns the leaders.</summary>
    public async Task<TargetResult> CountForwardedCallsAsync(SdkDriver driver, double percentMax)
    {
        var large = await Large;
        var data = large.Data[0];
        // The long timeouts keep a client on a busy machine from avoiding a node that was slow once.
        var connection =
            $"{data.Cluster.EndpointOf(0)};DefaultKeyspace={data.PlainKeyspace};AttemptTimeout=60s;Timeout=120s";
        var before = await CountAsync();
        driver.Create(workspace.Checkout.Root, [connection, SdkCalls]).Run();
        var percent = 100 * (await CountAsync() - before) / SdkCalls;
        return new($"forwarded calls of the {driver.Language} SDK on {_nodes} nodes",
            $"{percent:N1}% of {SdkCalls:N0} gets and puts", $"at most {percentMax}%", percent <= percentMax);

        async Task<double> CountAsync() => (await large.Meter.ReadCountersAsync())[CapacityMeter.ForwardedCalls];
    }

    private static ValueTask InsertAsync(ShardedData data, int caller) => data.InsertAsync(caller);

    private static TargetResult Report(Load load, Load? baseline = null)
    {
        var counts = CapacityMeter.Counters.Select(
            counter => $"{load.Median(round => round.Counts[counter.Metric]):#,0.##} {counter.Name}");
        var gain = baseline is null ? "" : $", {load.RatioTo(baseline):N2} times one group with {baseline.Route}";
        return TargetResult.WithoutTarget($"{load.Name}: {load.Layout.Name}, {load.Route}",
            $"capacity {load.Capacity:N0} per second{gain}; per operation "
            + $"{load.Median(round => round.Microseconds):N0} µs, "
            + $"{load.Median(round => round.WakeUps):0.##} wake-ups, {string.Join(", ", counts)}") with
        {
            Fault = load.Rounds.Select(round => round.Fault).FirstOrDefault(fault => fault is not null),
        };
    }

    /// <summary>The control sends its calls to the leaders, and is compared with one group that does too.</summary>
    private async Task<List<TargetResult>> CompareAsync(string name, Func<ShardedData, int, ValueTask> call,
        int callers, params Load[] further)
    {
        Load[] large = [new(name, await Large, call), .. further];
        var control = new Load(name, (await Independent).Control, call);
        var (direct, best) = await MeasureBesideOneGroupAsync(name, call, callers, [control, .. large]);
        return [Report(best), Report(control, direct), .. large.Select(load => Report(load, best))];
    }

    /// <summary>
    /// Measures the loads in turn with both routings of one group. Followers that forward calls can relieve a single
    /// leader, so the better routing is the fair baseline.
    /// </summary>
    /// <param name="callers">The callers per three nodes.</param>
    private async Task<(Load ToLeader, Load Best)> MeasureBesideOneGroupAsync(string name,
        Func<ShardedData, int, ValueTask> call, int callers, params Load[] others)
    {
        var (one, _) = await Independent;
        Load direct = new(name, one, call), forwarded = new(name, one, call, Routing.ToAllNodes);
        Load[] loads = [direct, forwarded, .. others];
        foreach (var load in loads) await RunAsync(load, callers, _options.WarmUpSeconds);
        for (var round = 1; round <= _options.Rounds; round++)
        {
            foreach (var load in loads) load.Rounds.Add(await RunAsync(load, callers, _options.Seconds));
            Console.Error.WriteLine(
                $"  round {round}: {string.Join("; ", loads.Select(load => $"{load.Rounds[^1].Capacity:N0}"))}");
        }
        return (direct, forwarded.Capacity > direct.Capacity ? forwarded : direct);
    }

    private async Task<CapacityMeter.Round> RunAsync(Load load, int callers, double seconds)
    {
        var (meter, clusters) = (load.Layout.Meter, load.Layout.Data);
        if (load.Routing == Routing.ToLeaders)
            clusters = await Task.WhenAll(clusters.Select(data => data.RoutedToLeadersAsync()));
        return await meter.MeasureAsync(() => LoadDriver.RunClosedAsync(
            caller => load.Call(clusters[caller % clusters.Length], caller), callers * meter.Nodes / NodesPerCluster,
            Task.Delay(TimeSpan.FromSeconds(seconds), workspace.Interrupted)));
    }

    private async Task<Layout> StartLargeAsync()
    {
        var (cluster, groups) =
            (_opened.Add(await ShardedCluster.StartAsync(workspace, _nodes)), ShardedCluster.GroupsFor(_nodes));
        var data = await ShardedData.CreateAsync(cluster, "large", groups);
        await data.SpreadIndexesAsync();
        await cluster.SpreadLeadersAsync();
        return await CalibrateAsync($"{_nodes} nodes, {groups} groups", data);
    }

    private async Task<(Layout One, Layout Control)> StartIndependentAsync()
    {
        var clusters = new ShardedData[_nodes / NodesPerCluster];
        for (var i = 0; i < clusters.Length; i++)
        {
            var port = _options.SecondPort + NodesPerCluster * i;
            var home = _opened.Add(workspace.With(_options with { BasePort = port }));
            clusters[i] = await ShardedData.CreateAsync(_opened.Add(await ShardedCluster.StartAsync(home)), "one", 1);
        }
        var control = await CalibrateAsync($"control of {clusters.Length} independent clusters", clusters);
        return (await CalibrateAsync("3 nodes, one group", clusters[0]), control);
    }

    private async Task<Layout> CalibrateAsync(string name, params ShardedData[] clusters)
    {
        var meter = new CapacityMeter(workspace, Array.ConvertAll(clusters, data => data.Cluster));
        await meter.CalibrateAsync();
        return new(name, meter, clusters);
    }
}
