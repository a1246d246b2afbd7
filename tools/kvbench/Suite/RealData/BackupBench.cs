using System.Diagnostics;
using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite.RealData;

/// <summary>Measures how much a node reads for a full backup while its files are not in the page cache.</summary>
internal static class BackupBench
{
    private const double RatioMax = 2;

    /// <summary>
    /// The total size of a log record's headers, including FASTER's header (docs/internals/formats/engine.md).
    /// </summary>
    private const int HeaderBytes = 84;

    /// <param name="node">An idle node that has written each key once.</param>
    public static TargetResult Measure(Workspace workspace, LargeNode node)
    {
        var backup = workspace.PathOf("backup");
        PageCache.Evict(node.StoresDirectory);
        var (before, clock) = (node.BytesRead(), Stopwatch.StartNew());
        node.Cluster.Kvctl("backup", "create", backup).Run();
        var (after, seconds) = (node.BytesRead(), clock.Elapsed.TotalSeconds);
        Directory.Delete(backup, recursive: true);
        var logBytes = node.LiveBytes + (double)node.Keys * HeaderBytes;
        var (calls, disk) = ((after.Calls - before.Calls) / logBytes, (after.Disk - before.Disk) / logBytes);
        return new($"bytes that a backup reads per byte of an uncompressed log of {logBytes / 1e6:N0} MB",
            $"{calls:N2} by its read calls and {disk:N2} from the disk, at {node.LiveBytes / 1e6 / seconds:N0} MB of "
            + "keys and values per second", null, $"at most {RatioMax}", Math.Max(calls, disk) <= RatioMax);
    }
}
