using System.Diagnostics;
using System.Globalization;

namespace KvStore.Bench.Suite.EtcdApi;

/// <summary>Measures the longest call to one node with a large keyspace while the node compacts its history.</summary>
internal sealed class CompactionBench(Workspace workspace)
{
    private const int Updaters = 64, Probes = 8, ObjectsPerUpdate = 10;
    private const double TargetMilliseconds = 100, Gigabyte = 1e9;
    private static readonly TimeSpan Baseline = TimeSpan.FromSeconds(5), PollInterval = TimeSpan.FromMilliseconds(100),
        ShrinkTimeout = TimeSpan.FromMinutes(5);

    private readonly TimeSpan _aftermath = TimeSpan.FromSeconds(workspace.Options.Seconds);

    /// <exception cref="BenchException">The compaction freed nothing, or the node gave a wrong answer.</exception>
    public async Task RunAsync(TextWriter output)
    {
        // Raise the history limits so that the node never compacts by itself. As in Kubernetes, the client compacts.
        using var node = LocalCluster.StartSingle(workspace, workspace.Options.BasePort,
            new() { ["HistoryRevisionsKept"] = 1_000_000_000, ["HistorySecondsKept"] = 86_400 });
        using var objects = new ObjectStore([$"127.0.0.1:{workspace.Options.BasePort}"],
            (int)(workspace.Sizes.Gigabytes * Gigabyte / ObjectStore.ValueBytes), workspace.Interrupted);
        Console.Error.WriteLine($"writing {objects.Count} objects");
        await objects.FillAsync();
        Console.Error.WriteLine($"updating {objects.Count / ObjectsPerUpdate} objects");
        await Parallel.ForAsync(0, objects.Count / ObjectsPerUpdate,
            new ParallelOptions { MaxDegreeOfParallelism = Updaters, CancellationToken = workspace.Interrupted },
            async (number, _) => await objects.UpdateAsync(0, number * ObjectsPerUpdate));
        new Measurements(workspace).AwaitQuietDisk();

        var before = await ProbeAsync(objects, Task.Delay(Baseline, workspace.Interrupted));
        Console.Error.WriteLine("compacting");
        var (size, revision) = (await objects.SizeAsync(), objects.NewestRevision);
        var compaction = CompactAsync(objects, revision, size);
        var during = await ProbeAsync(objects, compaction);
        var (shrunk, duration) = await compaction;

        output.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"\nOne node, {Environment.ProcessorCount} cores, {objects.Count:N0} objects of 2 KiB. Compacting "
            + $"{revision:N0} revisions reduced the size from {size / Gigabyte:F3} GB to {shrunk / Gigabyte:F3} GB in "
            + $"{duration.TotalSeconds:F1} s.\n"));
        output.WriteLine("| phase | calls | p99 | longest call | target | target met |");
        output.WriteLine("|---|---|---|---|---|---|");
        output.WriteLine($"| before the compaction | {Cells(before)} | | |");
        output.WriteLine($"| the compaction and {_aftermath.TotalSeconds} s after it | {Cells(during)} | at most "
            + $"{TargetMilliseconds} ms | {(during.Longest <= TargetMilliseconds ? "yes" : "no")} |");
    }

    /// <summary>
    /// Half of the callers send gets and half send updates. They run without a break, so they observe every pause of
    /// the node.
    /// </summary>
    private static Task<LoadResult> ProbeAsync(ObjectStore objects, Task end) => objects.RepeatAsync(
        (caller, index) => caller % 2 == 0 ? objects.GetAsync(caller, index) : objects.UpdateAsync(caller, index),
        Probes, end);

    /// <summary>
    /// Compacts the history and polls the database size. The node discards history in the background, so only the size
    /// shows when it has finished.
    /// </summary>
    /// <returns>The size after its last decrease, and the time from the compaction request to that decrease.</returns>
    private async Task<(long Size, TimeSpan Duration)> CompactAsync(ObjectStore objects, long revision, long size)
    {
        var clock = Stopwatch.StartNew();
        await objects.CompactAsync(revision);
        (long Size, TimeSpan Duration)? shrunk = null;
        while (clock.Elapsed < (shrunk?.Duration + _aftermath ?? ShrinkTimeout))
        {
            await Task.Delay(PollInterval, workspace.Interrupted);
            var current = await objects.SizeAsync();
            if (current < size) shrunk = (current, clock.Elapsed);
            size = current;
        }
        return shrunk ?? throw new BenchException(
            $"The keyspace did not shrink within {ShrinkTimeout.TotalMinutes} minutes of the compaction.");
    }

    private static string Cells(LoadResult load) => string.Create(CultureInfo.InvariantCulture,
        $"{load.Operations:N0} | {load.P99:N1} ms | {load.Longest:N1} ms");
}
