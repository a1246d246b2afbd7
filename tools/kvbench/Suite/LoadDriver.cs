using System.Diagnostics;
using System.Runtime.InteropServices;
using Grpc.Core;
using KvStore.Client;

namespace KvStore.Bench.Suite;

/// <summary>Repeats an operation in a closed or an open loop, and measures every call that it starts.</summary>
internal sealed partial class LoadDriver
{
    private const int InFlightMax = 1024;

    /// <summary>
    /// The shortest sleep between calls in an open loop. Shorter sleeps would take CPU time from the nodes, which share
    /// the machine.
    /// </summary>
    private static readonly TimeSpan SleepMin = TimeSpan.FromMicroseconds(200);
    private static readonly TimeSpan LagMax = TimeSpan.FromSeconds(10);

    private readonly Func<int, ValueTask> _operation;
    private readonly LatencyHistogram _latencies = new();
    private readonly long _started = Stopwatch.GetTimestamp();
    private string? _fault;

    private LoadDriver(Func<int, ValueTask> operation) => _operation = operation;

    /// <summary>
    /// Runs a closed loop: each caller starts its next operation when its previous operation has returned.
    /// </summary>
    public static Task<LoadResult> RunClosedAsync(Func<ValueTask> operation, int callers, Task end) =>
        RunClosedAsync(_ => operation(), callers, end);

    /// <summary>Like the other overload, but the operation receives its caller's number.</summary>
    public static async Task<LoadResult> RunClosedAsync(Func<int, ValueTask> operation, int callers, Task end)
    {
        var driver = new LoadDriver(operation);
        await Task.WhenAll(Enumerable.Range(0, callers).Select(caller => Task.Run(async () =>
        {
            while (!end.IsCompleted) await driver.CallAsync(caller, Stopwatch.GetTimestamp());
        })));
        await end;
        return driver.Result();
    }

    /// <summary>
    /// Operations are due at fixed intervals until <paramref name="end"/> completes, however long earlier ones take.
    /// Latency counts from the due time, and operations that are overdue at the end are still run. A stall therefore
    /// counts for every operation that it delays, which avoids coordinated omission.
    /// </summary>
    public static async Task<LoadResult> RunOpenAsync(Func<ValueTask> operation, double perSecond, Task end)
    {
        var driver = new LoadDriver(_ => operation());
        var ended = end.ContinueWith(_ => Stopwatch.GetTimestamp(), TaskScheduler.Default);
        using var slots = new SemaphoreSlim(InFlightMax);
        await Task.Factory.StartNew(() => driver.Dispatch(perSecond, slots, ended), CancellationToken.None,
            TaskCreationOptions.LongRunning, TaskScheduler.Default);
        for (var slot = 0; slot < InFlightMax; slot++) await slots.WaitAsync();
        await end;
        return driver.Result();
    }

    private void Dispatch(double perSecond, SemaphoreSlim slots, Task<long> ended)
    {
        for (var number = 0L; ; number++)
        {
            var due = _started + (long)(number / perSecond * Stopwatch.Frequency);
            while (-Stopwatch.GetElapsedTime(due) is { Ticks: > 0 } early)
                _ = Sleep((uint)Math.Max(early.TotalMicroseconds, SleepMin.TotalMicroseconds));
            if (ended.IsCompleted && due > ended.Result) return;
            if (Stopwatch.GetElapsedTime(due) > LagMax)
            {
                Fail($"the load fell {LagMax.TotalSeconds} s behind its rate of {perSecond:0} operations per second");
                return;
            }
            slots.Wait();
            _ = CallAndReleaseAsync(due);
        }

        async Task CallAndReleaseAsync(long due)
        {
            try
            {
                await CallAsync(0, due);
            }
            finally
            {
                slots.Release();
            }
        }
    }

    private async ValueTask CallAsync(int caller, long due)
    {
        try
        {
            await _operation(caller);
        }
        catch (Exception e) when (e is KvException or RpcException or BenchException)
        {
            Fail(e.Message);
        }
        _latencies.Record(Stopwatch.GetTimestamp() - due);
    }

    private void Fail(string fault) => Interlocked.CompareExchange(ref _fault, fault, null);

    private LoadResult Result() => new(_latencies.Count,
        _latencies.Count / Stopwatch.GetElapsedTime(_started).TotalSeconds, _latencies.Microseconds(0.5) / 1000,
        _latencies.Microseconds(0.99) / 1000, _latencies.Microseconds(0.999) / 1000,
        _latencies.Microseconds(1) / 1000, _fault);

    /// <summary>
    /// Sleeps with microsecond resolution. <c>Thread.Sleep</c> takes whole milliseconds, and a typical operation lasts
    /// only about one millisecond.
    /// </summary>
    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int Sleep(uint microseconds);
}
