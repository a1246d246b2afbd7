using System.Diagnostics;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>
/// Saturates one range of a cluster with default settings with the puts of one SDK client, for long enough that
/// balancing, history compaction and space reclamation all take effect.
/// </summary>
internal sealed class SustainedPutBench(Workspace workspace)
{
    private const int Keys = 100_000, WindowSeconds = 10, WindowsMin = 3;

    /// <summary>The defaults and sizes from which docs/operating/sizing.md derives the disk space of a node.</summary>
    private const int WalMebibytes = 1536, NewestFileMebibytes = 64, HistoryRevisions = 1_000_000,
        RecordOverheadBytes = 90, IndexEntryBytes = 28;

    private static readonly RecordSet Records = new(100, RecordSet.OneRange);

    private long _puts;

    /// <param name="slowestMin">The limit for the slowest window's rate, as a share of the median window's.</param>
    public async Task<List<TargetResult>> MeasureAsync(double slowestMin)
    {
        var (callers, seconds) = (workspace.Options.Callers.Max(), workspace.Sizes.SdkSeconds);
        var window = TimeSpan.FromSeconds(Math.Min(WindowSeconds, seconds / WindowsMin));
        using var cluster = LocalCluster.StartWith(workspace, workspace.Options.BasePort, []);
        await using var client = await cluster.ConnectAsync();
        await Records.LoadAsync(client, Enumerable.Range(0, Keys), workspace.Interrupted);
        var rangesBefore = (await client.Cluster.ListRangesAsync()).Count;

        var sampling = SampleAsync(cluster, window, (int)Math.Round(seconds / window.TotalSeconds));
        var load = await cluster.MeasureAsync(() => LoadDriver.RunClosedAsync(PutAsync, callers, sampling));

        var splits = (await client.Cluster.ListRangesAsync()).Count - rangesBefore;
        var windows = await sampling;
        var (slowest, median) = (windows.Min(each => each.Rate), BenchTable.Median(windows.Select(each => each.Rate)));
        var (disk, diskMax) = (windows.Max(each => each.Mebibytes), DiskMebibytesMax(median * WindowSeconds));
        return
        [
            TargetResult.WithoutTarget(
                $"puts, {callers} callers: KvStore, .NET SDK with one shared client, {Keys:N0} keys, {seconds} s",
                $"{load.Throughput}, p99 {load.P99:N2} ms") with { Fault = load.Fault },
            new("splits during those puts", $"{splits}", "0", splits == 0),
            new($"their slowest {window.TotalSeconds:0.#} s, against the median",
                $"{slowest / median:N2} times: {slowest:N0} against {median:N0} per second",
                $"at least {slowestMin} times", slowest >= slowestMin * median),
            new("the largest disk use of a node", $"{disk:N0} MiB", $"at most {diskMax:N0} MiB", disk <= diskMax),
        ];

        async ValueTask PutAsync()
        {
            await client.PutAsync(Records.KeyOf(Random.Shared.Next(Keys)), RandomValues.Create(Records.ValueBytes));
            Interlocked.Increment(ref _puts);
        }
    }

    /// <summary>The live records and the history may each have as much garbage as their own size.</summary>
    private static double DiskMebibytesMax(double putsDuringReclamation) => WalMebibytes + NewestFileMebibytes
        + (2 * (Keys + HistoryRevisions) + putsDuringReclamation)
        * (Records.RecordBytes + RecordOverheadBytes + IndexEntryBytes) / (1 << 20);

    /// <summary>Returns the puts per second in each window, and the largest disk use of a node at its end.</summary>
    private async Task<List<(double Rate, double Mebibytes)>> SampleAsync(LocalCluster cluster, TimeSpan window,
        int count)
    {
        List<(double, double)> windows = [];
        using var timer = new PeriodicTimer(window);
        var (clock, putsBefore, start) = (Stopwatch.StartNew(), 0L, 0.0);
        while (windows.Count < count && await timer.WaitForNextTickAsync(workspace.Interrupted))
        {
            var (puts, end) = (Interlocked.Read(ref _puts), clock.Elapsed.TotalSeconds);
            var rate = (puts - putsBefore) / (end - start);
            (putsBefore, start) = (puts, end);
            // Waiting for du on a pool thread would delay the callers.
            var disk = await Task.Factory.StartNew(
                () => Enumerable.Range(1, 3).Max(id => LargeNode.DiskBytesOf($"{cluster.DataDirectory}/node-{id}")),
                workspace.Interrupted, TaskCreationOptions.LongRunning, TaskScheduler.Default) / (1 << 20);
            Console.Error.WriteLine($"  {end:N0} s: {rate:N0} puts per second, {disk:N0} MiB");
            windows.Add((rate, disk));
        }
        return windows;
    }
}
