using System.Diagnostics;

namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// Warms up the record cache by repeating a read load until the number of cache misses per record stops falling.
/// </summary>
internal static class CacheWarmUp
{
    private const double ImprovementMin = 0.002;
    private static readonly TimeSpan TimeLimit = TimeSpan.FromMinutes(3);

    /// <param name="read">
    /// Runs one pass. It receives the duration of the warm-up so far, and returns how many records it read.
    /// </param>
    /// <returns>The last pass's disk reads per record, and whether they settled within the time limit.</returns>
    public static async Task<(double DiskReads, bool HasSettled)> RunAsync(Workspace workspace, int nodes,
        Func<TimeSpan, Task<long>> read)
    {
        var (clock, earlier, previous) = (Stopwatch.StartNew(), double.PositiveInfinity, double.PositiveInfinity);
        while (true)
        {
            var before = await ReadMissesAsync();
            var records = await read(clock.Elapsed);
            var diskReads = (await ReadMissesAsync() - before) / records;
            Console.Error.WriteLine($"  {diskReads:N3} disk reads per record after {clock.Elapsed.TotalSeconds:N0} s");
            // The comparison spans two passes, so that one noisy pass does not end the warm-up.
            var hasSettled = Math.Min(diskReads, earlier - diskReads) < ImprovementMin;
            if (hasSettled || clock.Elapsed > TimeLimit) return (diskReads, hasSettled);
            (earlier, previous) = (previous, diskReads);
        }

        Task<double> ReadMissesAsync() => NodeMetrics.SumAsync(workspace, nodes, "kvstore_record_cache_misses_total");
    }
}
