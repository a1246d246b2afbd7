using KvStore.Raft;
using KvStore.Server.Platform;
using KvStore.Server.Time;

namespace KvStore.Server.Regions;

/// <summary>
/// Completes waits on a thread of its own, with an error far below a millisecond. The runtime's timers can be several
/// milliseconds late, which would distort a simulated round trip. Thread-safe.
/// </summary>
internal sealed class PreciseTimer : IDisposable
{
    private readonly BootTimeSource _time = new();
    private readonly IWakeEvent _changed = INodePlatform.Current.NewWakeEvent();
    private readonly Lock _lock = new();
    private readonly PriorityQueue<TaskCompletionSource, long> _waits = new();
    private bool _isDisposed;

    public PreciseTimer() => new Thread(Run) { IsBackground = true, Name = "simulated delay" }.Start();

    public MonotonicTime Now => _time.Now;

    /// <summary>The continuation runs on the clock's thread and must not block. Disposal completes all waits.</summary>
    public Task WaitUntilAsync(MonotonicTime due)
    {
        if (due <= Now) return Task.CompletedTask;
        var wait = new TaskCompletionSource();
        bool isFirst;
        lock (_lock)
        {
            if (_isDisposed) return Task.CompletedTask;
            _waits.Enqueue(wait, due.Nanoseconds);
            isFirst = _waits.Peek() == wait;
        }
        if (isFirst) _changed.Set();
        return wait.Task;
    }

    public void Dispose()
    {
        lock (_lock) _isDisposed = true;
        _changed.Set();
    }

    private void Run()
    {
        while (true)
        {
            TaskCompletionSource? due = null;
            TimeSpan? left = null;
            lock (_lock)
            {
                if (_waits.TryPeek(out _, out var first))
                    left = TimeSpan.FromTicks((first - Now.Nanoseconds) / TimeSpan.NanosecondsPerTick);
                else if (_isDisposed) return;
                if (_isDisposed || left <= TimeSpan.Zero) due = _waits.Dequeue();
            }
            if (due is null) _changed.Wait(left);
            else due.SetResult();
        }
    }
}
