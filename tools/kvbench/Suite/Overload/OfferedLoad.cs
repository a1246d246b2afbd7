using System.Collections.Concurrent;
using System.Diagnostics;

namespace KvStore.Bench.Suite.Overload;

/// <summary>
/// An open loop with a limited number of callers. A request that is due while all callers are busy is skipped, so
/// the calls that were really started are counted separately.
/// </summary>
internal sealed class OfferedLoad(IRequests requests, int callers)
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(5);

    private readonly ConcurrentQueue<int> _idle = new(Enumerable.Range(0, callers));
    private Exception? _fault;

    public CallCounts Counts { get; } = new();

    public long StartedCalls { get; private set; }

    /// <summary>Starts requests for a time. Their calls may still be in progress afterwards.</summary>
    public Task OfferAsync(double callsPerSecond, TimeSpan duration, CancellationToken interrupted) =>
        Task.Factory.StartNew(() => Offer(callsPerSecond / requests.CallsPerRequest, duration, interrupted),
            interrupted, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Waits until all calls have returned.</summary>
    /// <exception cref="BenchException">A call has failed for a reason other than load.</exception>
    public async Task DrainAsync(CancellationToken interrupted)
    {
        while (_idle.Count < callers) await Task.Delay(Tick, interrupted);
        if (_fault is not null) throw new BenchException(_fault.Message);
    }

    private void Offer(double requestsPerSecond, TimeSpan duration, CancellationToken interrupted)
    {
        var clock = Stopwatch.StartNew();
        for (var handled = 0L; clock.Elapsed < duration && Volatile.Read(ref _fault) is null; Thread.Sleep(Tick))
        {
            interrupted.ThrowIfCancellationRequested();
            var due = (long)(clock.Elapsed.TotalSeconds * requestsPerSecond);
            var startable = Math.Min(due - handled, _idle.Count);
            handled = due;

            for (var i = 0; i < startable && _idle.TryDequeue(out var caller); i++) _ = RunAsync(caller);
            StartedCalls += startable * requests.CallsPerRequest;
        }
    }

    private async Task RunAsync(int caller)
    {
        try
        {
            await requests.RunAsync(caller, Counts);
        }
        catch (Exception e)
        {
            Interlocked.CompareExchange(ref _fault, e, null);
        }
        _idle.Enqueue(caller);
    }
}
