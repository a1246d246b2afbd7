namespace KvStore.Client.Internal;

/// <summary>
/// A single periodic timer for all deadlines and retries of a client. It runs only while operations are pending.
/// </summary>
internal sealed class DeadlineTimer : IDisposable
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(10);

    /// <summary>The number of consecutive ticks without pending work after which the timer stops.</summary>
    private const int IdleTicksMax = 50;

    private readonly Func<bool> _sweep;
    private readonly ITimer _timer;
    private int _idle;
    /// <summary>1 while the timer runs. .NET 8 cannot exchange a Boolean atomically.</summary>
    private int _running;
    private volatile bool _disposed;

    /// <param name="time">Creates the timer.</param>
    /// <param name="sweep">Runs on each tick, never concurrently, and returns whether any work is pending.</param>
    public DeadlineTimer(TimeProvider time, Func<bool> sweep)
    {
        _sweep = sweep;
        using (ExecutionContext.SuppressFlow())
            _timer = time.CreateTimer(static p => ((DeadlineTimer)p!).OnTick(), this, Timeout.InfiniteTimeSpan,
                Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Starts the timer if it is stopped. Call this method only after the new work has been stored where the timer's
    /// callback can find it.
    /// </summary>
    public void EnsureRunning()
    {
        if (Volatile.Read(ref _running) != 0) return;
        if (Interlocked.Exchange(ref _running, 1) == 0) Arm();
    }

    public void Dispose()
    {
        _disposed = true;
        _timer.Dispose();
    }

    private void Arm()
    {
        if (!_disposed) _timer.Change(Period, Timeout.InfiniteTimeSpan);
    }

    private void OnTick()
    {
        if (_disposed) return;
        if (_sweep()) _idle = 0;
        else if (++_idle >= IdleTicksMax)
        {
            // Work may have been added after the callback ran but before the running flag is cleared. The thread that
            // added it saw the flag set and did not start the timer. The callback therefore runs once more after the
            // flag is cleared.
            _idle = 0;
            Interlocked.Exchange(ref _running, 0);
            if (!_sweep() || Interlocked.Exchange(ref _running, 1) != 0) return;
        }
        Arm();
    }
}
