using System.Diagnostics;
using KvStore.Bench.Stores;
using KvStore.Bench.Suite;

namespace KvStore.Bench;

/// <summary>Runs a load from concurrent callers, and counts the operations that complete after the warm-up.</summary>
/// <param name="write">Performs one write operation, given the caller's number and a key's index. A load of gets uses
/// it only to write the keys before the measurement.</param>
internal sealed class LoadRun(BenchOptions options, IStore store, BenchKeys keys, Func<int, int, ValueTask> write)
{
    private const int FillersMax = 256;
    private static readonly TimeSpan PauseAfterError = TimeSpan.FromMilliseconds(10);

    private readonly int _operationsPerCall = options.Load == LoadKind.Txn64 ? Loads.PutsPerTransaction : 1;
    /// <summary>
    /// Each CPU has its own histogram, which stays in its cache. Cache misses here would take CPU time from the nodes
    /// on the same machine.
    /// </summary>
    private readonly LatencyHistogram[] _lanes = [
        .. Enumerable.Range(0, Environment.ProcessorCount).Select(_ => new LatencyHistogram())];
    private volatile bool _measuring;
    private volatile bool _stopping;
    private long _errors;
    private string? _firstError;

    public async Task<BenchReport> RunAsync()
    {
        if (options is { Load: LoadKind.Get, Fills: true }) await FillAsync();
        var callers = Enumerable.Range(0, options.Callers).Select(CallAsync).ToArray();
        // A call that waits for contended keys can outlast the measured time, and must still count for the p99.
        var countsAllCalls = options.UsesHotKeys;
        if (!countsAllCalls) await Task.Delay(TimeSpan.FromSeconds(options.WarmUpSeconds));
        var cpuBefore = ServerCpu.TimeOf(options.Servers);
        _measuring = true;
        var started = Stopwatch.GetTimestamp();
        var slowest = await SlowestSecondAsync(started);
        _stopping = true;
        if (countsAllCalls) await Task.WhenAll(callers);
        _measuring = false;
        var seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        var cpuTime = ServerCpu.TimeOf(options.Servers) - cpuBefore;
        await Task.WhenAll(callers);
        var total = new LatencyHistogram();
        foreach (var lane in _lanes) lane.AddTo(total);
        return new BenchReport(options, total.Count * _operationsPerCall, seconds, slowest,
            total.Microseconds(0.5), total.Microseconds(0.99), _errors, _firstError, cpuTime);
    }

    /// <summary>Waits until the measured time is over.</summary>
    /// <returns>The operations in the slowest whole second, or null if no whole second was measured.</returns>
    private async Task<double?> SlowestSecondAsync(long started)
    {
        double? slowest = null;
        var (counted, at) = (0L, started);
        for (var left = options.Seconds; left > 0; left--)
        {
            await Task.Delay(TimeSpan.FromSeconds(Math.Min(left, 1)));
            if (left < 1) break;
            var (count, now) = (_lanes.Sum(lane => lane.Count) * _operationsPerCall, Stopwatch.GetTimestamp());
            slowest =
                Math.Min(slowest ?? double.MaxValue,
                    (count - counted) / Stopwatch.GetElapsedTime(at, now).TotalSeconds);
            (counted, at) = (count, now);
        }
        return slowest;
    }

    private async Task CallAsync(int caller)
    {
        await Task.Yield();
        var random = (uint)caller * 2654435761u | 1;
        while (!_stopping)
        {
            random ^= random << 13;
            random ^= random >> 17;
            random ^= random << 5;
            var begin = Stopwatch.GetTimestamp();
            try
            {
                var index = (int)(random % (uint)options.Keys);
                if (options.Load == LoadKind.Get) await store.GetAsync(keys[index]);
                else await write(caller, index);
            }
            catch (Exception e) when (e is Client.KvException or Grpc.Core.RpcException or InvalidOperationException
                or BenchException)
            {
                Interlocked.Increment(ref _errors);
                Interlocked.CompareExchange(ref _firstError, e.Message, null);
                await Task.Delay(PauseAfterError);
                continue;
            }
            if (_measuring)
                _lanes[Thread.GetCurrentProcessorId() % _lanes.Length].Record(Stopwatch.GetTimestamp() - begin);
        }
    }

    private async Task FillAsync()
    {
        var next = -1;
        await Task.WhenAll(Enumerable.Range(0, FillersMax).Select(async caller =>
        {
            for (int i; (i = Interlocked.Increment(ref next)) < options.Keys;
                 )
                await write(caller, i);
        }));
    }
}
