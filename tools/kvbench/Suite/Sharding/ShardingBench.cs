using KvStore.Client;

namespace KvStore.Bench.Suite.Sharding;

/// <summary>Measures what sharding costs an application, and when balancing makes it pay that cost.</summary>
internal sealed class ShardingBench(Workspace workspace, Sizes sizes)
{
    private const int Groups = 4, GetsPerSecond = 1000, LockWaiters = 32;

    private readonly SuiteOptions _options = workspace.Options;

    private int Callers => _options.Callers[0];

    public async Task<List<TargetResult>> MeasureAfterGetsAsync(double ratioMax)
    {
        await using var cluster = await ShardedCluster.StartAsync(workspace);
        var read = await ShardedData.CreateAsync(cluster, "read", groups: 1);
        var unread = await ShardedData.CreateAsync(cluster, "unread", groups: 1);
        await cluster.Client.Cluster.EnableBalancingAsync();
        (await LoadDriver.RunOpenAsync(() => read.GetAsync(Random.Shared.Next()), GetsPerSecond,
            After(sizes.QuietTime.TotalSeconds))).RequireSuccess();
        var balance = await cluster.Client.Cluster.GetBalanceAsync();
        await cluster.Client.Cluster.PauseBalancingAsync();
        var (ratio, times) = await CompareCpuAsync(cluster, read.InsertAsync, cluster, unread.InsertAsync);
        return [AtMost($"CPU time of an indexed insert after {GetsPerSecond:N0} gets per second, against without",
            ratio, ratioMax, $"{times}; groups: {await read.CountRecordGroupsAsync()}; {balance.Summary}")];
    }

    public async Task<List<TargetResult>> CompareGroupsAsync()
    {
        await using var cluster = await ShardedCluster.StartAsync(workspace);
        var one = await ShardedData.CreateAsync(cluster, "one", groups: 1);
        var four = await ShardedData.CreateAsync(cluster, "four", Groups);
        return
        [
            await CompareAsync("an indexed insert", four.InsertAsync, one.InsertAsync),
            await CompareAsync("a transfer", four.TransferAsync, one.TransferAsync),
            await CompareAsync("a put", four.PutAsync, one.PutAsync),
        ];

        async Task<TargetResult> CompareAsync(string name, Func<int, ValueTask> inFour, Func<int, ValueTask> inOne)
        {
            var (ratio, times) = await CompareCpuAsync(cluster, inFour, cluster, inOne);
            return TargetResult.WithoutTarget($"CPU time of {name}, four groups against one", $"{ratio:N2} ({times})");
        }
    }

    public async Task<List<TargetResult>> CompareWithAsync(Checkout baseline, double cpuMax, double rateMin)
    {
        using var other = workspace.With(_options with { BasePort = _options.SecondPort }, baseline);
        await using var ours = await ShardedCluster.StartAsync(workspace);
        await using var theirs = await ShardedCluster.StartAsync(other);
        var now = await ShardedData.CreateAsync(ours, "one", groups: 1);
        var before = await ShardedData.CreateAsync(theirs, "one", groups: 1);
        var insert = await CompareCpuAsync(ours, now.InsertAsync, theirs, before.InsertAsync);
        var transfer = await CompareCpuAsync(ours, now.TransferAsync, theirs, before.TransferAsync);
        var (hot, hotBefore) = (await HotLoadAsync(ours), await HotLoadAsync(theirs));
        await MeasuredLoad.MeasureInTurnAsync(workspace, Callers, hot, hotBefore);
        var rate = hot.RatioTo(hotBefore, round => round.PerSecond);
        return
        [
            AtMost($"CPU time of an insert in one group, against {baseline.Name}", insert.Ratio, cpuMax, insert.Times),
            AtMost("the same for a transfer", transfer.Ratio, cpuMax, transfer.Times),
            new($"rate of transfers between two hot keys, against {baseline.Name}",
                $"{rate:N2} ({hot.Throughput.PerSecond:N0} per second)", null, $"at least {rateMin}",
                rate >= rateMin),
        ];

        static async Task<MeasuredLoad> HotLoadAsync(ShardedCluster cluster) =>
            new(cluster.Processes, (await ShardedData.CreateAsync(cluster, "two", groups: 2)).TransferHotAsync);
    }

    /// <summary>
    /// One node leads all groups and is far from the others, so that a latency is a multiple of one consensus round.
    /// </summary>
    public async Task<List<TargetResult>> CountRoundsAsync(int max)
    {
        await using var cluster = await ShardedCluster.StartAsync(workspace, nodes: 3, LeaderPlacement.One,
            "--regions", "eu,us,ap", "--round-trip", "40ms");
        var data = await ShardedData.CreateAsync(cluster, "four", Groups);
        await data.SpreadIndexesAsync();
        var put = await LatencyAsync(() => data.PutAsync(0));
        return
        [
            await RoundsAsync("a transfer", () => data.TransferHotAsync(0)),
            await RoundsAsync("a write to four groups",
                () => data.IncrementAsync(0, [.. Enumerable.Range(0, Groups).Select(data.StartOf)])),
            await RoundsAsync("an indexed insert", () => data.InsertAsync(0)),
        ];

        async Task<TargetResult> RoundsAsync(string name, Func<ValueTask> commit)
        {
            var p50 = await LatencyAsync(commit);
            return AtMost($"consensus rounds of {name}", Math.Round(p50 / put), max, $"{p50:N0} ms, a put {put:N0} ms");
        }

        // The pause between calls lets each commit release its locks before the next one begins.
        async Task<double> LatencyAsync(Func<ValueTask> call) =>
            (await LoadDriver.RunOpenAsync(call, perSecond: 3, After(sizes.Seconds))).RequireSuccess().P50;
    }

    public async Task<List<TargetResult>> MeasureBesideWaitersAsync(double ratioMax, double syncsMax)
    {
        await using var cluster = await ShardedCluster.StartAsync(workspace);
        await using var unary =
            await KvClient.ConnectAsync(cluster.Processes.Endpoints, new() { Transport = KvTransport.Unary });
        var data = await ShardedData.CreateAsync(cluster, "four", Groups);
        var syncs = -await CountSyncsAsync();
        var puts = (await LoadDriver.RunClosedAsync(PutThroughHttpAsync, Callers, After(sizes.Seconds)))
            .RequireSuccess().Operations;
        syncs += await CountSyncsAsync();
        var rounds = new List<(double Unary, double Sdk)>();
        for (var i = 0; i < sizes.Rounds; i++) rounds.Add((await P50Async(unary), await P50Async(cluster.Client)));
        return
        [
            AtMost($"p50 of a unary put beside {LockWaiters} lock waiters, against an SDK put's",
                BenchTable.Median(rounds.Select(round => round.Unary / round.Sdk)), ratioMax,
                $"{BenchTable.Median(rounds.Select(round => round.Unary)):N1} ms"),
            AtMost("syncs of all nodes per put to one group", syncs / puts, syncsMax, $"{puts:N0} puts"),
        ];

        Task<double> CountSyncsAsync() => NodeMetrics.SumAsync(workspace, nodes: 3, "kvstore_log_sync_seconds_count");

        ValueTask PutThroughHttpAsync(int caller) =>
            cluster.Http.PutAsync(cluster.EndpointOf(caller), $"put/{caller}", [1]);

        // The last group has none of the locked keys, but has the same leader as the waiters' coordinator.
        async Task<double> P50Async(KvClient client)
        {
            var (keys, key) = (client.Keyspace(data.PlainKeyspace), data.StartOf(Groups - 1));
            var end = After(sizes.Seconds);
            var waiters = LoadDriver.RunClosedAsync(data.TransferHotAsync, LockWaiters, end);
            var lone = await LoadDriver.RunClosedAsync(async () => await keys.PutAsync(key, "1"), callers: 1, end);
            (await waiters).RequireSuccess();
            return lone.RequireSuccess().P50;
        }
    }

    private async Task<(double Ratio, string Times)> CompareCpuAsync(ShardedCluster cluster, Func<int, ValueTask> call,
        ShardedCluster baselineCluster, Func<int, ValueTask> baselineCall)
    {
        MeasuredLoad load = new(cluster.Processes, call), baseline = new(baselineCluster.Processes, baselineCall);
        await MeasuredLoad.MeasureInTurnAsync(workspace, Callers, load, baseline);
        return (load.RatioTo(baseline, round => round.ServerMicroseconds),
            $"{load.Throughput.ServerMicroseconds:N0} against {baseline.Throughput.ServerMicroseconds:N0} µs");
    }

    private static TargetResult AtMost(string load, double measured, double limit, string detail) =>
        new(load, $"{measured:0.##} ({detail})", null, $"at most {limit}", measured <= limit);

    private Task After(double seconds) => Task.Delay(TimeSpan.FromSeconds(seconds), workspace.Interrupted);
}
