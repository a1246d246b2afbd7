using System.Diagnostics;

namespace KvStore.Bench.Suite.EtcdApi;

/// <summary>The result of callers that each repeat an operation on their own share of the objects.</summary>
internal sealed record ObjectLoad(long Operations, double PerSecond, double P99Milliseconds, double LongestMilliseconds)
{
    /// <summary>Counts every call that starts before <paramref name="end"/> completes, however long it takes.</summary>
    /// <param name="operation">Takes the number of the caller and the number of an object.</param>
    public static async Task<ObjectLoad> RunAsync(int callers, int objects, Func<int, int, Task> operation, Task end)
    {
        var (latencies, started) = (new LatencyHistogram(), Stopwatch.GetTimestamp());
        var longest = await Task.WhenAll(Enumerable.Range(0, callers).Select(caller => Task.Run(async () =>
        {
            var (random, slowest) = (new Random(), 0L);
            do
            {
                var begin = Stopwatch.GetTimestamp();
                await operation(caller, caller + random.Next(objects / callers) * callers);
                var ticks = Stopwatch.GetTimestamp() - begin;
                latencies.Record(ticks);
                slowest = Math.Max(slowest, ticks);
            }
            while (!end.IsCompleted);
            return slowest;
        })));
        var seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        await end;
        return new ObjectLoad(latencies.Count, latencies.Count / seconds, latencies.Microseconds(0.99) / 1000,
            longest.Max() * 1000.0 / Stopwatch.Frequency);
    }
}
