using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Production;
using KvStore.Bench.Suite.RealData;

namespace KvStore.Bench.Suite.Large;

/// <summary>Measures memory, restarts and transfers with large data.</summary>
internal sealed class LargeBench(Workspace workspace, Sizes large)
{
    private const int SmallValueBytes = 100, LargeValueBytes = 1000;
    private const double IdleSpeedupMin = 2, BusySpeedupMin = 3;

    /// <summary>
    /// Measures the node's resident memory with a quarter of the keys and with all of them, and reports the growth per
    /// key. The record memory and the history have already reached their limits at the first measurement, so they add
    /// nothing to the growth.
    /// </summary>
    public async Task<TargetResult> MeasureMemoryAsync(double bytesPerKeyMax)
    {
        await using var node = await StartAsync(SmallValueBytes, []);
        var (few, many) = (await MeasureAtAsync(large.FittingKeys / 4), await MeasureAtAsync(large.FittingKeys));
        var added = (double)(large.FittingKeys - large.FittingKeys / 4);
        var (loaded, restarted) = ((many.Loaded - few.Loaded) / added, (many.Restarted - few.Restarted) / added);
        return new($"resident memory per further 16-byte key, up to {large.FittingKeys:N0} keys",
            $"{loaded:N0} bytes after the load, {restarted:N0} after a restart ({many.Restarted >> 20:N0} MiB in all)",
            null, $"at most {bytesPerKeyMax} bytes", Math.Max(loaded, restarted) <= bytesPerKeyMax);

        // Gets run before each memory reading to load the whole index, in case a start leaves a part of it on disk.
        async Task<(long Loaded, long Restarted)> MeasureAtAsync(int keys)
        {
            await node.FillAsync(keys);
            await node.MeasureGetsAsync(large.Seconds);
            var afterLoad = node.ResidentBytes;
            await node.RestartAsync();
            await node.MeasureGetsAsync(large.Seconds);
            return (afterLoad, node.ResidentBytes);
        }
    }

    public async Task<List<TargetResult>> MeasureManyKeysAsync()
    {
        await using var node =
            await StartAsync(SmallValueBytes, new() { ["MemoryMebibytesMax"] = large.MemoryMebibytes });
        var clock = Stopwatch.StartNew();
        await node.FillAsync(large.Keys);
        var loadTime = clock.Elapsed;
        var (gets, peak) =
            (await ZipfianBench.MeasureAsync(workspace, node, large.MemoryMebibytes), node.PeakResidentBytes);
        var (restart, cold) = (await node.RestartAsync(), await node.MeasureGetsAsync(large.Seconds));
        peak = Math.Max(peak, node.PeakResidentBytes) >> 20;
        return
        [
            new($"{large.Keys:N0} keys of {SmallValueBytes} bytes on a node with {large.MemoryMebibytes:N0} MiB",
                $"loaded in {loadTime.TotalSeconds:N0} s, with a peak of {peak:N0} MiB resident; a restart with an "
                + $"empty page cache takes {restart.TotalSeconds:N1} s, and then {cold.PerSecond:N0} gets per second",
                null, "within the limit", peak <= large.MemoryMebibytes),
            gets,
        ];
    }

    private Task<LargeNode> StartAsync(int valueBytes, Dictionary<string, object> settings) =>
        LargeNode.StartAsync(workspace,
            new(valueBytes, RecordSet.FourRanges) { Order = workspace.Options.KeyOrder }, settings);

    public async Task<TargetResult> MeasureRestartAsync(double secondsMax, double ratioMax)
    {
        await using var node = await StartAsync(LargeValueBytes, []);
        var (tenth, all) = (await MeasureAtAsync(large.Gigabytes / 10), await MeasureAtAsync(large.Gigabytes));
        return new($"restart after kill -9 with an empty page cache, {large.Gigabytes} GB of values",
            $"{all:N1} s, {all / tenth:N1} times the {tenth:N1} s for {large.Gigabytes / 10} GB", null,
            $"at most {secondsMax} s and {ratioMax} times",
            all <= secondsMax && all / tenth <= ratioMax);

        // Each round adds keys first, so that every start has the log of a busy node to replay.
        async Task<double> MeasureAtAsync(double gigabytes)
        {
            var keys = (int)(gigabytes * 1e9 / LargeValueBytes);
            List<double> seconds = [];
            for (var left = large.Rounds - 1; left >= 0; left--)
            {
                await node.FillAsync(keys - (int)((long)keys * left / large.Rounds / 5));
                seconds.Add((await node.RestartAsync()).TotalSeconds);
            }
            return BenchTable.Median(seconds);
        }
    }

    public async Task<List<TargetResult>> MeasureBulkAsync(Checkout? other)
    {
        using var spread = workspace.With(workspace.Options with { Leaders = LeaderPlacement.Spread });
        if (other is null)
            return (await MaintenanceBench.MeasureTransfersAsync(spread, spread.Checkout)).ConvertAll(Describe);
        var runs = await Pairs.MeasureAsync(large.Rounds, spread.Checkout, other,
            checkout => MaintenanceBench.MeasureTransfersAsync(spread, checkout));
        var pairs = runs.SelectMany(run => run.Ours.Zip(run.Other));
        return [.. pairs.GroupBy(pair => pair.First.Name).Select(rounds => Compare([.. rounds], other))];
    }

    private TargetResult Describe(Transfer transfer) => new($"{transfer.Name}, {large.Mebibytes} MiB",
        $"{RateOf(transfer):N0} MB per second" + (transfer.Slowdown is { } p99 ? $"; p99 {p99:N1} times the usual" : ""),
        null, "none without --against", null);

    private double RateOf(Transfer transfer) => large.Mebibytes * (1L << 20) / 1e6 / transfer.Time.TotalSeconds;

    private TargetResult Compare(List<(Transfer Ours, Transfer Other)> rounds, Checkout other)
    {
        var speedup = BenchTable.Median(rounds.Select(pair => pair.Other.Time / pair.Ours.Time));
        var rate = BenchTable.Median(rounds.Select(pair => RateOf(pair.Ours)));
        var (load, measured) = ($"{rounds[0].Ours.Name}, {large.Mebibytes} MiB",
            $"{rate:N0} MB per second, {speedup:N1} times the rate of {other.Name}");
        if (rounds[0].Ours.Slowdown is null)
            return new(load, measured, null, $"at least {IdleSpeedupMin} times", speedup >= IdleSpeedupMin);
        var slowdown = BenchTable.Median(rounds.Select(pair => pair.Ours.Slowdown!.Value));
        return new(load, $"{measured}; p99 {slowdown:N1} times the usual, against "
            + $"{BenchTable.Median(rounds.Select(pair => pair.Other.Slowdown!.Value)):N1}", null,
            $"at least {BusySpeedupMin} times; p99 at most {MaintenanceBench.SlowdownMax} times",
            speedup >= BusySpeedupMin && slowdown <= MaintenanceBench.SlowdownMax);
    }
}
