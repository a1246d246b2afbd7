using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite.RealData;

/// <summary>Counts the record reads from disk per Zipfian get on a node whose data far exceeds its memory.</summary>
internal static class ZipfianBench
{
    private const double DiskReadsMax = 0.45;

    public static async Task<TargetResult> MeasureAsync(Workspace workspace, LargeNode node, int memoryMebibytes)
    {
        var rate = 0.0;
        // While the cache is filling, its hit rate grows with the logarithm of the number of gets. Passes of equal
        // length would soon differ by less than the noise, so each pass lasts a quarter of the time elapsed so far.
        var (diskReads, hasSettled) = await CacheWarmUp.RunAsync(workspace, nodes: 1, async elapsed =>
        {
            var gets = await node.MeasureGetsAsync(Math.Max(workspace.Options.Seconds, elapsed.TotalSeconds / 4));
            rate = gets.PerSecond;
            return gets.Operations;
        });
        return new($"record reads from disk per Zipfian get on {node.Keys:N0} keys in {memoryMebibytes:N0} MiB",
            $"{diskReads:N2}{(hasSettled ? "" : " and still falling")}, at {rate:N0} gets per second", null,
            $"at most {DiskReadsMax}", diskReads <= DiskReadsMax);
    }
}
