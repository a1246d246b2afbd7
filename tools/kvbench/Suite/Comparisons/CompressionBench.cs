using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>
/// Measures what the compression of log files costs readers and writers. The callers share one SDK client, so that the
/// network hides little of that cost. All keys lie in one range, and thus in one log, because the file that each log is
/// still writing stays uncompressed.
/// </summary>
internal sealed class CompressionBench(Workspace workspace, Sizes options)
{
    private const int RecordMebibytesMin = 16, RecordMebibytesPerGigabyte = 256, ScanMemoryMebibytes = 8192;
    private const double CompressedShareMax = 0.9;
    private static readonly RecordSet Documents = RecordSet.Json(RecordSet.OneRange);

    private readonly SuiteOptions _options = workspace.Options;
    private readonly int _callers = workspace.Options.Callers.Max();

    /// <summary>
    /// Compares gets from compressed and from uncompressed log files, with a tiny record cache. The gets read only the
    /// older half of the documents, because only completed files are compressed. Also compares the disk space with an
    /// earlier release.
    /// </summary>
    public async Task<List<TargetResult>> MeasureColdGetsAsync(Checkout? earlier, double cpuMax, double spaceMax)
    {
        var keys = (int)(((long)options.Mebibytes << 20) / Documents.RecordBytes);
        Dictionary<string, object> settings =
            new() { ["RecordMemoryMebibytes"] = RecordMebibytesMin, ["RecordCacheMebibytes"] = 1 };
        var space = new RatioTarget(
            $"disk space of {options.Mebibytes} MiB of JSON, against {Checkout.NameOf(earlier)}", "MiB", spaceMax);
        var earlierBytes = earlier is null ? 0 : await MeasureSpaceAsync(earlier);

        using var second = workspace.With(_options with { BasePort = _options.SecondPort });
        await using var compressed = await StartAsync(workspace, settings);
        await using var plain = await StartAsync(second, new(settings) { ["CompressLogFiles"] = false });
        var (bytes, plainBytes) = (await FillAsync(compressed, keys), await FillAsync(plain, keys));
        if (bytes > CompressedShareMax * plainBytes)
            throw new BenchException("The node has not compressed its log. Raise --mebibytes to 100 or more.");
        return
        [
            await RatioTarget.Cpu("an SDK get of JSON from the page cache, compressed against plain", cpuMax)
                .MeasureAsync(workspace, _callers, GetsOn(compressed), GetsOn(plain)),
            earlier is null ? space.Without("--against")
                : space.Of(bytes / earlierBytes, bytes / (1 << 20), earlierBytes / (1 << 20)),
        ];

        MeasuredLoad GetsOn(LargeNode node) => new(node.Cluster, _ => node.GetAsync(Random.Shared.Next(keys / 2)));

        async Task<double> MeasureSpaceAsync(Checkout checkout)
        {
            using var home = workspace.With(_options, checkout);
            await using var node = await StartAsync(home, settings);
            return await FillAsync(node, keys);
        }
    }

    /// <summary>
    /// Compares the duration of the first scan of compressed documents with a second scan. The record cache is empty
    /// before the first scan, and is large enough for all documents.
    /// </summary>
    public async Task<TargetResult> MeasureFirstScanAsync()
    {
        await using var node = await StartAsync(workspace, new()
        {
            ["MemoryMebibytesMax"] = (int)(ScanMemoryMebibytes * Math.Max(1, options.Gigabytes)),
            ["RecordMemoryMebibytes"] =
                Math.Max(RecordMebibytesMin, (int)(RecordMebibytesPerGigabyte * options.Gigabytes)),
        });
        await FillAsync(node, Documents.CountOf(options.Gigabytes));
        var (first, second) = (await TimeScanAsync(), await TimeScanAsync());
        return new RatioTarget($"first scan of {options.Gigabytes} GB of compressed JSON, against the second", "s",
            Limit: null).Of(first / second, first, second);

        async Task<double> TimeScanAsync()
        {
            var clock = Stopwatch.StartNew();
            await node.ScanAsync();
            return clock.Elapsed.TotalSeconds;
        }
    }

    /// <summary>
    /// Compares the CPU time of overwrites on this checkout and on a release without compression. Both receive the same
    /// number of puts in alternating rounds. The ratio compares the totals of all rounds, because a log file takes
    /// 335,000 puts to fill and so only some rounds complete a file. Compression that a node postpones beyond the end
    /// of the run is not counted, because continued overwrites would delete those files first.
    /// </summary>
    public async Task<TargetResult> MeasureOverwritesAsync(Checkout? other, double ratioMax)
    {
        var target = RatioTarget.Cpu(
            $"{options.Puts:N0} SDK puts that overwrite, with background work, against {Checkout.NameOf(other)}",
            ratioMax);
        if (other is null) return target.Without("--against-uncompressed");
        Dictionary<string, object> settings = new() { ["BalanceNewCluster"] = false };
        using var ours = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort, settings: settings);
        using var theirs = LocalCluster.Start(workspace, other, _options.SecondPort, settings: settings);
        var (records, puts) = (new RecordSet(100, RecordSet.OneRange), options.Puts / options.Rounds);
        var pairs = await Pairs.MeasureAsync(options.Rounds, ours, theirs, PutAsync);
        var (ourCost, theirCost) = (pairs.Average(pair => pair.Ours), pairs.Average(pair => pair.Other));
        return target.Of(ourCost / theirCost, ourCost, theirCost);

        // Runs one round of puts, and returns the nodes' CPU time per put in microseconds.
        async Task<double> PutAsync(LocalCluster cluster)
        {
            await using var client = await cluster.ConnectAsync();
            var before = cluster.CpuTime();
            await Parallel.ForAsync(0, puts,
                new ParallelOptions { MaxDegreeOfParallelism = _callers, CancellationToken = workspace.Interrupted },
                async (_, token) => await client.PutAsync(records.KeyOf(Random.Shared.Next(_options.Keys)),
                    RandomValues.Create(records.ValueBytes), null, token));
            await BackgroundWork.AwaitEndAsync(workspace, cluster);
            return (cluster.CpuTime() - before).TotalMicroseconds / puts;
        }
    }

    private static Task<LargeNode> StartAsync(Workspace home, Dictionary<string, object> settings) =>
        LargeNode.StartAsync(home, Documents, new(settings) { ["BalanceNewCluster"] = false });

    /// <returns>The disk space of the stores in bytes, once the node is idle.</returns>
    private async Task<double> FillAsync(LargeNode node, int keys)
    {
        await node.FillAsync(keys);
        await BackgroundWork.AwaitEndAsync(workspace, node.Cluster);
        return LargeNode.DiskBytesOf(node.StoresDirectory);
    }
}
