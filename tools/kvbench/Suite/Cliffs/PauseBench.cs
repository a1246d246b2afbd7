using KvStore.Bench.Data;
using KvStore.Bench.Stores;
using KvStore.Bench.Suite.Scale;
using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>Measures the longest call of a mixed load on a large keyspace, with the default settings.</summary>
internal sealed class PauseBench(Workspace workspace, Sizes cliffs)
{
    private const int Callers = 64, ValueBytes = 1000, ScanKeys = 10, TargetMilliseconds = 100;
    private const string StallMetric = "kvstore_stall_seconds_total";

    /// <summary>
    /// The disk space that three replicas with their logs and history need, as a multiple of the data size.
    /// </summary>
    private const int DiskFactor = 5;

    private readonly double _bytes = cliffs.Gigabytes * 1e9;

    /// <summary>The first letters put a quarter of the keys into each group of a new cluster.</summary>
    private readonly NumberedKeys[] _quarters =
        [.. "bjpv".Select(letter => new NumberedKeys($"{letter}/", (int)(cliffs.Gigabytes * 1e9 / ValueBytes / 4)))];

    public async Task<TargetResult> RunAsync(bool withEtcd)
    {
        if (new DriveInfo(workspace.Checkout.Root).AvailableFreeSpace < DiskFactor * _bytes)
            throw new BenchException(
                $"The load needs {DiskFactor * cliffs.Gigabytes} GB of free disk space. Reduce --gigabytes.");
        var (ours, description) = await MeasureKvStoreAsync();
        // etcd's database is about twice as large as the data.
        var etcd = !withEtcd ? null
            : 2 * _bytes > EtcdStore.QuotaBytes ? "too much data for its limit of 8 GiB"
            : await EtcdStore.DescribeAsync(workspace, MeasureEtcdAsync);
        return new($"the longest call in {cliffs.PauseSeconds} s of mixed load on {cliffs.Gigabytes} GB", description,
            etcd, $"at most {TargetMilliseconds} ms", ours is { Fault: null, Longest: <= TargetMilliseconds });
    }

    private async Task<(LoadResult Result, string Description)> MeasureKvStoreAsync()
    {
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.BasePort);
        await using var client = await cluster.ConnectAsync();
        var store = new SdkStore(client);
        await FillAsync(store);
        var before = await ReadStallsAsync();
        var (result, description) = await MeasureAsync(store, cluster);
        var stalls = (
            from stall in await ReadStallsAsync()
            let seconds = stall.Value - before.GetValueOrDefault(stall.Key)
            where seconds > 0
            orderby seconds descending
            select $"{stall.Key} {1000 * seconds:N0} ms").DefaultIfEmpty("none");
        return (result, $"{description}; stalls of all nodes: {string.Join(", ", stalls)}");
    }

    private async Task<string> MeasureEtcdAsync(EtcdStore etcd, IServers nodes)
    {
        await FillAsync(etcd);
        return (await MeasureAsync(etcd, nodes)).Description;
    }

    private async Task FillAsync(IStore store)
    {
        foreach (var (index, keys) in _quarters.Index())
        {
            Console.Error.WriteLine($"  writing {keys.Count:N0} keys, part {index + 1}/{_quarters.Length}");
            await store.FillAsync(keys, ValueBytes, workspace.Interrupted);
        }
        new Measurements(workspace).AwaitQuietDisk();
    }

    private async Task<(LoadResult Result, string Description)> MeasureAsync(IStore store, IServers servers)
    {
        Console.Error.WriteLine($"  mixed load for {cliffs.PauseSeconds} s");
        using var standstill = new Standstill();
        var result = await servers.MeasureAsync(() => LoadDriver.RunClosedAsync(() => CallAsync(store), Callers,
            Task.Delay(TimeSpan.FromSeconds(cliffs.PauseSeconds), workspace.Interrupted)));
        return (result, $"{result.Longest:N0} ms at {result.Throughput}, p99 {result.P99:N1} ms; "
            + $"the client itself paused for up to {standstill.TakeMilliseconds():N0} ms"
            + (result.Fault is { } fault ? $"; failed: {fault}" : ""));
    }

    private async ValueTask CallAsync(IStore store)
    {
        var keys = _quarters[Random.Shared.Next(_quarters.Length)];
        var number = Random.Shared.Next(keys.Count - ScanKeys);
        switch (Random.Shared.Next(100))
        {
            case < 50:
                await store.GetAsync(keys[number]);
                break;
            case < 95:
                await store.PutAsync(keys[number], RandomValues.Create(ValueBytes));
                break;
            default:
                var found = await store.ScanAsync(new KvRange(keys[number], keys[number + ScanKeys]), ScanKeys);
                if (found.Count != ScanKeys) throw new BenchException($"The scan from {keys[number]} is incomplete.");
                break;
        }
    }

    /// <summary>Returns the seconds that the nodes have spent in stalls, by cause.</summary>
    private async Task<Dictionary<string, double>> ReadStallsAsync() =>
        (await NodeMetrics.ReadAsync(workspace, nodes: 3, StallMetric))
            .GroupBy(series => series.Labels.Split('"')[1], series => series.Value)
            .ToDictionary(cause => cause.Key, cause => cause.Sum());
}
