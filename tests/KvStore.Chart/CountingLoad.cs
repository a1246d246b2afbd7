using System.Diagnostics;
using KvStore.Client;

namespace KvStore.Chart;

/// <summary>Increments a counter in each range. A failed, lost or repeated call fails the test.</summary>
internal sealed class CountingLoad
{
    private static readonly string[] Prefixes = ["bench/", "job/", "page/", "visit/"];

    private readonly Task<(long Calls, TimeSpan Slowest)[]> _callers;
    private volatile bool _isStopping;

    public CountingLoad(KvClient client, string counter, Kubelet kubelet)
    {
        var callers = Prefixes.Select(prefix => CountAsync(client, prefix + counter)).ToList();
        callers.ForEach(kubelet.Run);
        _callers = Task.WhenAll(callers);
    }

    /// <summary>
    /// Stops the load, and returns a line with the number of calls and the duration of the slowest one.
    /// </summary>
    public async Task<string> StopAsync()
    {
        _isStopping = true;
        var results = await _callers;
        return $"{results.Sum(each => each.Calls)} calls, none failed, the slowest took "
            + $"{results.Max(each => each.Slowest).TotalSeconds:0.0} s";
    }

    private async Task<(long, TimeSpan)> CountAsync(KvClient client, string key)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        var (calls, slowest) = (0L, TimeSpan.Zero);
        while (!_isStopping && await timer.WaitForNextTickAsync())
        {
            var begin = Stopwatch.GetTimestamp();
            Check.Equal(++calls, (await client.IncrementAsync(key)).Value, $"the counter {key}");
            slowest = new[] { slowest, Stopwatch.GetElapsedTime(begin) }.Max();
        }
        return (calls, slowest);
    }
}
