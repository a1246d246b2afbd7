using KvStore.Bench.Data;
using KvStore.Bench.Suite.EtcdApi;
using KvStore.Bench.Suite.Large;
using KvStore.Bench.Suite.Ycsb;

namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// Measures reads, disk space and backups on data that was written in random key order and exceeds the record memory,
/// compares with etcd, and prints the results and targets.
/// </summary>
internal sealed class RealDataBench(Workspace workspace, TargetOptions options)
{
    private const double JsonGigabytes = 1, RandomGigabytes = 0.25, RestoreGigabytes = 0.3;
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

    private readonly string? _etcdVersion = ReferenceCluster.WantedEtcdVersion(workspace.Options);

    /// <summary>
    /// The node that the previous row filled. The next row reuses it if that row needs the same records.
    /// </summary>
    private LargeNode? _filled;

    private bool WithEtcd => _etcdVersion is not null;

    /// <exception cref="BenchException">A row failed or missed its target.</exception>
    public async Task RunAsync(TextWriter output)
    {
        var heading = $"Real data: {Environment.ProcessorCount} cores, {_etcdVersion ?? "no etcd"}, keys in random "
            + $"order; rates are medians of {options.Rounds} rounds of {options.Seconds} s.";
        try
        {
            await new TargetTable(heading, options.Reductions()) { HasEtcdColumn = true }
                .MeasureAsync(options.Rows<RealDataRow>(), MeasureAsync, output, workspace.Interrupted);
        }
        finally
        {
            await StopNodeAsync();
        }
    }

    private async Task<List<TargetResult>> MeasureAsync(RealDataRow row)
    {
        if (row > RealDataRow.Random) await StopNodeAsync();
        return row switch
        {
            RealDataRow.Scan => [await ScanBench.MeasureAsync(workspace, await FillAsync(Documents, JsonGigabytes))],
            RealDataRow.Json => await new SpaceBench(workspace, await FillAsync(Documents, JsonGigabytes))
                .MeasureAsync("JSON documents", insertedMax: 0.45, overwrittenMax: 1),
            RealDataRow.Backup => [BackupBench.Measure(workspace, await FillAsync(SmallValues, RandomGigabytes))],
            RealDataRow.Random => await new SpaceBench(workspace, await FillAsync(SmallValues, RandomGigabytes))
                .MeasureAsync($"random values of {SmallValueBytes} bytes", insertedMax: 1.6, overwrittenMax: 2.5),
            RealDataRow.Restore =>
                [await new RestoreBench(workspace, RestoreGigabytes * options.Fraction).MeasureAsync()],
            RealDataRow.Lists => [await new ListBench(workspace, JsonGigabytes * options.Fraction, Callers)
                .MeasureAsync(Settings(FittingMebibytes), WithEtcd)],
            RealDataRow.Api => await MeasureEtcdApiAsync(),
            RealDataRow.Ycsb => await MeasureYcsbAsync(),
            RealDataRow.Puts => SpreadPutBench.Measure(workspace, WithEtcd, (Callers, RatioMin: 5)),
            RealDataRow.Cpu => CheckoutComparison.AgainstTarget(workspace, options.Pairs, CheckoutComparison.RatioMax),
            _ => [await MeasureCacheAsync()],
        };
    }

    private async Task<List<TargetResult>> MeasureEtcdApiAsync()
    {
        using var api = workspace.With(workspace.Options with { Callers = [Callers], WithEtcd = WithEtcd });
        return await new EtcdApiComparison(api).MeasureGetsAndUpdatesAsync(ratioMin: 2.5);
    }

    private async Task<List<TargetResult>> MeasureYcsbAsync()
    {
        using var spread =
            workspace.With(workspace.Options with { Callers = [Callers], Leaders = LeaderPlacement.Spread });
        var workloads = Array.FindAll(Workload.All, workload => workload.Name is "a" or "e");
        return await new YcsbComparison(spread, YcsbOptions.AllWorkloads with { Workloads = workloads })
            .MeasureTargetsAsync(ratioMin: 5);
    }

    private async Task<TargetResult> MeasureCacheAsync()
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

    private async Task StopNodeAsync()
    {
        if (_filled is not { } node) return;
        _filled = null;
        await node.DisposeAsync();
    }
}
