using KvStore.Bench.Stores;
using KvStore.Bench.Suite.Scale;
using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>
/// Measures the nodes' CPU time to read the first key of a prefix when many deleted keys precede that key, and compares
/// it with the same read on a prefix without deleted keys.
/// </summary>
internal sealed class DeletedKeysBench(Workspace workspace, int deletedKeys)
{
    private const int Callers = 8, RatioMax = 2, ValueBytes = NumberedKeys.ValueBytes;

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>
    /// The keys of three prefixes: without deletions, deleted one by one, and deleted as an interval. Each prefix also
    /// gets one last key, numbered <see cref="NumberedKeys.Count"/>, which is not deleted.
    /// </summary>
    private readonly NumberedKeys _clean = new("job/clean/", 0), _each = new("job/each/", deletedKeys),
        _interval = new("job/interval/", deletedKeys);

    private sealed record Cost(double Microseconds, double Ratio)
    {
        public override string ToString() => $"{Microseconds:N0} µs, {Ratio:N2} times the CPU time without them";
    }

    public async Task<List<TargetResult>> RunAsync(bool withEtcd)
    {
        var etcd = !withEtcd ? null
            : await EtcdStore.DescribeAsync(workspace,
                async (store, nodes) => $"{await MeasureIntervalAsync(store, nodes)}");
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort,
            settings: new() { ["BalanceNewCluster"] = false });
        await using var client = await cluster.ConnectAsync();
        var ours = new SdkStore(client);
        var oneByOne = await MeasureAsync(ours, cluster, _each, ours.DeleteEachAsync);
        return
        [
            Result("one by one", oneByOne, null),
            Result("as an interval", await MeasureIntervalAsync(ours, cluster), etcd),
        ];
    }

    private TargetResult Result(string how, Cost ours, string? etcd) =>
        new($"the first key of a prefix, after {deletedKeys:N0} keys before it were deleted {how}", $"{ours}",
            etcd, $"at most {RatioMax} times", ours.Ratio <= RatioMax);

    private Task<Cost> MeasureIntervalAsync(IStore store, IServers servers) =>
        MeasureAsync(store, servers, _interval, store.DeleteIntervalAsync);

    private async Task<Cost> MeasureAsync(IStore store, IServers servers, NumberedKeys keys,
        Func<NumberedKeys, CancellationToken, Task> delete)
    {
        await store.PutAsync(_clean[0], new byte[ValueBytes]);
        await store.FillAsync(keys with { Count = keys.Count + 1 }, ValueBytes, workspace.Interrupted);
        await delete(keys, workspace.Interrupted);
        new Measurements(workspace).AwaitQuietDisk();
        // Warm up first. Otherwise the reads of the prefix without deleted keys would look too expensive.
        await ReadFirstAsync(store, servers, _clean);
        List<Cost> rounds = [];
        while (rounds.Count < _options.Rounds)
        {
            var clean = await ReadFirstAsync(store, servers, _clean);
            var deleted = await ReadFirstAsync(store, servers, keys);
            Console.Error.WriteLine($"  {keys.Prefix}: {deleted:N0} µs, and {clean:N0} µs without deleted keys");
            rounds.Add(new(deleted, deleted / clean));
        }
        return new(BenchTable.Median(rounds.Select(cost => cost.Microseconds)),
            BenchTable.Median(rounds.Select(cost => cost.Ratio)));
    }

    /// <summary>Returns the nodes' CPU time per read in microseconds.</summary>
    private async Task<double> ReadFirstAsync(IStore store, IServers servers, NumberedKeys keys)
    {
        var prefix = KvRange.Prefix(keys.Prefix);
        var result = await servers.MeasureAsync(() => LoadDriver.RunClosedAsync(async () =>
        {
            if (await store.ScanAsync(prefix, 1) is not [var first] || keys.NumberOf(first) != keys.Count)
                throw new BenchException($"The first key of {keys.Prefix} is not {keys[keys.Count]}.");
        }, Callers, Task.Delay(TimeSpan.FromSeconds(_options.Seconds), workspace.Interrupted)));
        return result.RequireSuccess().ServerMicroseconds;
    }
}
