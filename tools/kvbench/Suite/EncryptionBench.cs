using System.Security.Cryptography;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite;

/// <summary>Compares a node that encrypts its files with one that does not, on the same data.</summary>
internal sealed class EncryptionBench(Workspace workspace, double ratioMax) : IAsyncDisposable
{
    private const int ValueBytes = 100, Callers = 256;

    /// <summary>Random values stay uncompressed, so no decompression hides the cost of decryption.</summary>
    private static readonly RecordSet Records = new(ValueBytes, RecordSet.OneRange);

    private readonly SuiteOptions _options = workspace.Options;
    private readonly Workspace _second =
        workspace.With(workspace.Options with { BasePort = workspace.Options.SecondPort });
    private LargeNode? _plain, _encrypted;
    private Task? _started;

    public Task<TargetResult> MeasureSpaceAsync() => CompareAsync("disk space", "MiB",
        node => Task.FromResult(LargeNode.DiskBytesOf(node.Cluster.DataDirectory) / (1 << 20)));

    public Task<TargetResult> MeasureGetsAsync() => CompareAsync("server CPU time of a get beyond the record cache",
        "µs", node => CpuTimeAsync(node, async key => await node.Client.GetAsync(Records.KeyOf(key))));

    public Task<TargetResult> MeasureRestartAsync() => CompareAsync("restart after kill -9 with an empty page cache",
        "ms", async node => (await node.RestartAsync()).TotalMilliseconds);

    /// <summary>The two nodes complete different numbers of puts, and then no longer hold the same data.</summary>
    public Task<TargetResult> MeasurePutsAsync() => CompareAsync("server CPU time of an SDK put", "µs",
        node => CpuTimeAsync(node,
            async key => await node.Client.PutAsync(Records.KeyOf(key), RandomValues.Create(ValueBytes))));

    public async ValueTask DisposeAsync()
    {
        using var second = _second;
        await using LargeNode? plain = _plain, encrypted = _encrypted;
    }

    private async Task StartAsync()
    {
        var keyFile = workspace.PathOf("master.key");
        await File.WriteAllTextAsync(keyFile, Convert.ToBase64String(RandomNumberGenerator.GetBytes(32)));
        Dictionary<string, object> settings = new()
        {
            ["BalanceNewCluster"] = false, ["RecordMemoryMebibytes"] = 16, ["RecordCacheMebibytes"] = 1,
        };
        _plain = await LargeNode.StartAsync(workspace, Records, settings);
        _encrypted = await LargeNode.StartAsync(_second, Records, new(settings) { ["EncryptionKeyFile"] = keyFile });
        foreach (var node in (LargeNode[])[_plain, _encrypted])
        {
            await node.FillAsync(_options.Sizes.Keys);
            await BackgroundWork.AwaitEndAsync(workspace, node.Cluster);
        }
    }

    private async Task<TargetResult> CompareAsync(string load, string unit, Func<LargeNode, Task<double>> measure)
    {
        await (_started ??= StartAsync());
        var pairs = await Pairs.MeasureAsync(_options.Rounds, _encrypted!, _plain!, measure);
        return new RatioTarget(load, unit, ratioMax).Of(BenchTable.Median(pairs.Select(pair => pair.Ours / pair.Other)),
            BenchTable.Median(pairs.Select(pair => pair.Ours)), BenchTable.Median(pairs.Select(pair => pair.Other)));
    }

    /// <summary>Returns the node's CPU time per operation on uniformly chosen keys, in microseconds.</summary>
    private async Task<double> CpuTimeAsync(LargeNode node, Func<int, ValueTask> operation) =>
        (await node.Cluster.MeasureAsync(() => LoadDriver.RunClosedAsync(() => operation(Random.Shared.Next(node.Keys)),
            Callers, Task.Delay(TimeSpan.FromSeconds(_options.Seconds), workspace.Interrupted))))
        .RequireSuccess().ServerMicroseconds;
}
