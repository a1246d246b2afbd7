using System.Diagnostics;
using System.Text.Json.Nodes;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Large;
using KvStore.Bench.Suite.Scale;
using KvStore.Client;

namespace KvStore.Bench.Suite.Production;

/// <summary>
/// Measures the p99 of foreground puts, which arrive at a fixed rate, during each kind of maintenance and while many
/// clients connect. The bulk data has one prefix, so it is in one range, which also gets a quarter of the puts.
/// </summary>
internal sealed class MaintenanceBench(Workspace workspace, LocalCluster cluster, KvClient client)
{
    private const double SlowdownMax = 3;
    private const int PutsPerSecond = 500, ValueBytes = 100, BulkValueBytes = 1024, Loaders = 256, UsualIntervals = 5;
    private const string Bulk = "bulk/", Restored = "restored/";

    /// <summary>One first letter for each of the four ranges of the default keyspace.</summary>
    private const string EveryRange = "bjpv";

    /// <summary>
    /// The minimum duration of a measurement. A shorter measurement would have too few puts for a p99.
    /// </summary>
    private static readonly TimeSpan WindowMin = TimeSpan.FromSeconds(1);

    private readonly SuiteOptions _options = workspace.Options;
    private readonly CancellationToken _interrupted = workspace.Interrupted;
    private readonly string _backup = workspace.PathOf($"backup-{Path.GetRandomFileName()}");
    private readonly byte[] _value = new byte[ValueBytes];

    public static async Task<List<TargetResult>> RunAsync(Workspace workspace)
    {
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.BasePort, secure: true,
            new() { ["BalanceNewCluster"] = false });
        await using var client = await cluster.ConnectAsync();
        var bench = new MaintenanceBench(workspace, cluster, client);
        return await bench.MeasureAllAsync(await bench.PrepareAsync());
    }

    /// <summary>
    /// Writes the bulk data and its backup, and then measures the baseline: puts while no maintenance runs.
    /// </summary>
    private async Task<LoadResult> PrepareAsync()
    {
        await LoadBulkAsync();
        cluster.Kvctl("backup", "create", _backup).Run();
        await ObserveAsync("the warm-up", () => Task.CompletedTask);
        var (usual, _) = await ObserveAsync("no maintenance",
            () => Task.Delay(TimeSpan.FromSeconds(UsualIntervals * _options.Seconds), _interrupted));
        return usual.Fault is { } fault ? throw new BenchException($"The puts failed without maintenance: {fault}")
            : usual;
    }

    private async Task<List<TargetResult>> MeasureAllAsync(LoadResult usual) =>
    [
        await MeasureAsync("a scrub", usual, () => KvctlAsync("replica", "verify")),
        await MeasureAsync("a backup", usual, () => KvctlAsync("backup", "create", $"{_backup}-busy")),
        await MeasureAsync("a replica copy", usual, CopyReplicaAsync),
        await MeasureAsync("a range move", usual, MoveRangeAsync),
        await MeasureAsync("a restore", usual,
            () => KvctlAsync("restore", _backup, "--prefix", Bulk, "--as", Restored)),
        await MeasureAsync("a large delete", usual, () => KvctlAsync("del", "--prefix", Bulk),
            await PrefixesOfOtherGroupsAsync()),
        await MeasureConnectsAsync(),
    ];

    /// <summary>
    /// Writes the bulk data. The values are random, so that compression does not reduce the maintenance work.
    /// </summary>
    private Task LoadBulkAsync()
    {
        var keys = new NumberedKeys(Bulk, _options.Sizes.Mebibytes * ((1 << 20) / BulkValueBytes));
        var options = new ParallelOptions { MaxDegreeOfParallelism = Loaders, CancellationToken = _interrupted };
        return Parallel.ForAsync(0, keys.Count, options, async (number, token) =>
            await client.PutAsync(keys[number], RandomValues.Create(BulkValueBytes), null, token));
    }

    private async Task<TargetResult> MeasureAsync(string name, LoadResult usual, Func<Task> work,
        string prefixes = EveryRange)
    {
        var (puts, time) = await ObserveAsync(name, work, prefixes);
        var slowdown = puts.P99 / usual.P99;
        return new TargetResult($"p99 during {name}, {_options.Sizes.Mebibytes} MiB in {time.TotalSeconds:F1} s",
            $"{slowdown:F1} times the usual ({puts.P99:F1} against {usual.P99:F1} ms, {puts.Operations:N0} puts)",
            $"at most {SlowdownMax} times", slowdown <= SlowdownMax)
        {
            Fault = puts.Fault,
        };
    }

    private async Task<TargetResult> MeasureConnectsAsync()
    {
        var command = new Command(workspace.Checkout.Kvbench,
            ["connect", "--clients", _options.Clients, .. cluster.LoadArguments]);
        var (code, output, errors) = (0, "", "");
        var (puts, _) = await ObserveAsync("connects", () => Task.Run(() => (code, output, errors) = command.TryRun()));
        if (output.Length == 0) throw new BenchException($"The clients could not connect: {errors}");
        var seconds = (double)JsonNode.Parse(output)!["all_done_ms"]! / 1000;
        return new TargetResult($"{_options.Clients:N0} TLS clients connect at once, with {cluster.FindKeyExchange()}",
            $"{seconds:F1} s; an established client has a p99 of {puts.P99:F1} ms",
            "no failed call", isMet: true)
        {
            Fault = code == 0 ? puts.Fault : errors,
        };
    }

    /// <summary>
    /// Runs the work while puts arrive at a fixed rate. Returns the puts' latencies and the duration of the work.
    /// </summary>
    private async Task<(LoadResult Puts, TimeSpan Time)> ObserveAsync(string name, Func<Task> work,
        string prefixes = EveryRange)
    {
        cluster.PlaceLeaders(_options.Leaders);
        new Measurements(workspace).AwaitQuietDisk();
        Console.Error.WriteLine($"puts during {name}");
        var timed = TimeAsync(work);
        var end = Task.WhenAll(timed, Task.Delay(WindowMin, _interrupted));
        return (await LoadDriver.RunOpenAsync(() => PutAsync(prefixes), PutsPerSecond, end), await timed);
    }

    private static async Task<TimeSpan> TimeAsync(Func<Task> work)
    {
        var clock = Stopwatch.StartNew();
        await work();
        return clock.Elapsed;
    }

    private async ValueTask PutAsync(string prefixes)
    {
        var number = Random.Shared.Next(_options.Keys);
        await client.PutAsync($"{prefixes[number % prefixes.Length]}{number}", _value);
    }

    /// <summary>
    /// Returns the key prefixes that lie outside the bulk data's group. A bulk delete is one atomic log entry, so
    /// writes to that group always wait until it has finished.
    /// </summary>
    private async Task<string> PrefixesOfOtherGroupsAsync()
    {
        var (map, (bulk, _)) = (await client.Cluster.MapAsync(_interrupted), await FindBulkAsync());
        return string.Concat(EveryRange.Where(letter => RangeOf(map, $"{letter}0").Group != bulk.Group));
    }

    private static KvRangePlace RangeOf(KvClusterMap map, string key) =>
        map.Ranges.Last(r => r.Keyspace == "default" && string.CompareOrdinal(r.Keys.Start.ToString(), key) <= 0);

    private async Task CopyReplicaAsync() =>
        await RebuildBench.RebuildFollowerAsync(client, (await FindBulkAsync()).Group.Id, _interrupted);

    /// <summary>
    /// Moves the bulk range to the group with the next id, which another node leads when the leaders are spread.
    /// </summary>
    private async Task MoveRangeAsync()
    {
        var (range, group) = await FindBulkAsync();
        await client.Cluster.MoveRangeAsync(range.Id, group.Id + 1, _interrupted);
    }

    private async Task<(KvRangePlace Range, KvGroup Group)> FindBulkAsync()
    {
        var map = await client.Cluster.MapAsync(_interrupted);
        var range = RangeOf(map, Bulk);
        return (range, map.Groups.Single(group => group.Id == range.Group));
    }

    private Task<string> KvctlAsync(params object[] arguments) => Task.Factory.StartNew(cluster.Kvctl(arguments).Run,
        _interrupted, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
