using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.RealData;

namespace KvStore.Bench.Suite.Large;

/// <summary>Measures memory and restarts with large data.</summary>
internal sealed class LargeBench(Workspace workspace, Sizes large)
{
    private const int SmallValueBytes = 100, LargeValueBytes = 1000;

    /// <summary>
    /// Measures the node's resident memory with a quarter of the keys and with all of them, and reports the growth per
    /// key. The record memory and the history have already reached their limits at the first measurement, so they add
    /// nothing to the growth.
    /// </summary>
    public async Task<TargetResult> MeasureMemoryAsync(double bytesPerKeyMax)
    {
        await using var node = await LargeNode.StartAsync(workspace, Records(SmallValueBytes), []);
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
        await using var node = await LargeNode.StartAsync(workspace, Records(SmallValueBytes),
            new() { ["MemoryMebibytesMax"] = large.MemoryMebibytes });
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

    /// <summary>Each restart has a new node, so that its log is that of a node which was busy until the kill.</summary>
    public async Task<List<TargetResult>> MeasureRestartAsync(Checkout baseline, int mebibytesMax, double ratioMax)
    {
        var pairs = await Pairs.MeasureAsync(large.Rounds, workspace.Checkout, baseline, RestartAsync);
        var restart = $"a restart after kill -9 with {large.Gigabytes} GB of values and an empty page cache";
        var read = BenchTable.Median(pairs.Select(pair => pair.Ours.Mebibytes));
        return
        [
            new($"bytes read by {restart}", $"{read:N0} MiB, against "
                + $"{BenchTable.Median(pairs.Select(pair => pair.Other.Mebibytes)):N0} MiB by {baseline.Name}",
                $"at most {mebibytesMax} MiB", read <= mebibytesMax),
            new RatioTarget($"time of that restart, against {baseline.Name}", "s", ratioMax)
                .Of(pairs.ConvertAll(pair => (pair.Ours.Seconds, pair.Other.Seconds))),
        ];

        async Task<(double Seconds, double Mebibytes)> RestartAsync(Checkout checkout)
        {
            using var home = workspace.With(workspace.Options, checkout);
            await using var node = await LargeNode.StartAsync(home, Records(LargeValueBytes), []);
            await node.FillAsync((int)(large.Gigabytes * 1e9 / LargeValueBytes));
            var (time, (calls, disk)) = (await node.RestartAsync(), node.BytesRead());
            Console.Error.WriteLine($"  {checkout.Name} read {calls >> 20:N0} MiB, and {disk >> 20:N0} from the disk");
            return (time.TotalSeconds, Math.Max(calls, disk) >> 20);
        }
    }

    private RecordSet Records(int valueBytes) =>
        new(valueBytes, RecordSet.FourRanges) { Order = workspace.Options.KeyOrder };
}
