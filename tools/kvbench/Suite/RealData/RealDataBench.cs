using KvStore.Bench.Data;
using KvStore.Bench.Suite.EtcdApi;
using KvStore.Bench.Suite.Large;
using KvStore.Bench.Suite.Ycsb;

namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// Measures reads, disk space and backups on data that was written in random key order and exceeds the record memory,
/// and compares with etcd.
/// </summary>
internal sealed class RealDataBench(Workspace workspace, Sizes options) : IAsyncDisposable
{
    private const double JsonGigabytes = 1, RandomGigabytes = 0.25;
    private const int CacheKeys = 100_000_000, CacheMebibytes = 4096, Callers = 64, SmallValueBytes = 100;
    private const int MemoryMebibytesMin = 512, FullRecordMebibytes = 256, RecordMebibytesMin = 16;

    /// <summary>A node memory limit at which the record cache can hold <see cref="JsonGigabytes"/> of data.</summary>
    private const int FittingMebibytes = 8192;

    /// <summary>
    /// The record sets. Each lies in one range, and thus in one log, because the file that each log is still writing
    /// stays uncompressed.
    /// </summary>
    private static readonly RecordSet Documents = RecordSet.Json(RecordSet.OneRange),
        SmallValues = new(SmallValueBytes, RecordSet.OneRange);

    /// <summary>
    /// The node that the previous row filled. The next row reuses it if that row needs the same records.
    /// </summary>
    private LargeNode? _filled;

    public async Task<TargetResult> MeasureScanAsync() =>
        await ScanBench.MeasureAsync(workspace, await FillAsync(Documents, JsonGigabytes));

    public async Task<List<TargetResult>> MeasureJsonSpaceAsync(double insertedMax, double overwrittenMax) =>
        await new SpaceBench(workspace, await FillAsync(Documents, JsonGigabytes))
            .MeasureAsync("JSON documents", insertedMax, overwrittenMax);

    public async Task<TargetResult> MeasureBackupAsync() =>
        BackupBench.Measure(workspace, await FillAsync(SmallValues, RandomGigabytes));

    public async Task<List<TargetResult>> MeasureRandomSpaceAsync(double insertedMax, double overwrittenMax) =>
        await new SpaceBench(workspace, await FillAsync(SmallValues, RandomGigabytes))
            .MeasureAsync($"random values of {SmallValueBytes} bytes", insertedMax, overwrittenMax);

    public Task<TargetResult> MeasureListsAsync() => new ListBench(workspace, JsonGigabytes * options.Fraction, Callers)
        .MeasureAsync(Settings(FittingMebibytes), workspace.Options.WithEtcd);

    public async Task<List<TargetResult>> MeasureEtcdApiAsync(double ratioMin)
    {
        using var api = workspace.With(workspace.Options with { Callers = [Callers] });
        return await new EtcdApiComparison(api).MeasureGetsAndUpdatesAsync(ratioMin);
    }

    public async Task<List<TargetResult>> MeasureYcsbAsync(double ratioMin)
    {
        using var spread =
            workspace.With(workspace.Options with { Callers = [Callers], Leaders = LeaderPlacement.Spread });
        var workloads = Array.FindAll(Workload.All, workload => workload.Name is "a" or "e");
        return await new YcsbComparison(spread, YcsbOptions.AllWorkloads with { Workloads = workloads })
            .MeasureTargetsAsync(ratioMin);
    }

    public async Task<TargetResult> MeasureCacheAsync()
    {
        await using var node = await LargeNode.StartAsync(workspace,
            SmallValues with { Letters = RecordSet.FourRanges }, Settings(CacheMebibytes));
        await node.FillAsync((int)(CacheKeys * options.Fraction));
        return await ZipfianBench.MeasureAsync(workspace, node, MemoryMebibytes(CacheMebibytes));
    }

    /// <summary>
    /// Returns an idle node that holds the records. The previous row's node is reused if it has the same record set.
    /// </summary>
    private async Task<LargeNode> FillAsync(RecordSet records, double fullGigabytes)
    {
        var keys = records.CountOf(fullGigabytes * options.Fraction);
        if (_filled?.Records != records) await StopNodeAsync();
        // The default history of a million revisions would take as much space as the live records.
        _filled ??= await LargeNode.StartAsync(workspace, records,
            new(Settings(FittingMebibytes)) { ["HistoryRevisionsKept"] = Math.Max(100, keys / 100) });
        await _filled.FillAsync(keys);
        await BackgroundWork.AwaitEndAsync(workspace, _filled.Cluster);
        return _filled;
    }

    /// <summary>
    /// Scales a memory limit to the size of this run. <paramref name="full"/> is the limit in MiB for a full-size run.
    /// </summary>
    private int MemoryMebibytes(int full) => Math.Max(MemoryMebibytesMin, (int)(full * options.Fraction));

    /// <summary>
    /// Returns a node's settings, with its memory limits scaled to the size of this run. Balancing is off, because
    /// range moves would copy the records.
    /// </summary>
    private Dictionary<string, object> Settings(int fullMemoryMebibytes) => new()
    {
        ["MemoryMebibytesMax"] = MemoryMebibytes(fullMemoryMebibytes), ["BalanceNewCluster"] = false,
        ["RecordMemoryMebibytes"] = Math.Max(RecordMebibytesMin, (int)(FullRecordMebibytes * options.Fraction)),
        ["CompressionDelaySeconds"] = 0,
    };

    public ValueTask DisposeAsync() => new(StopNodeAsync());

    private async Task StopNodeAsync()
    {
        if (_filled is not { } node) return;
        _filled = null;
        await node.DisposeAsync();
    }
}
