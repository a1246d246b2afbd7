namespace KvStore.Storage.Engine.Pages;

/// <summary>
/// Runs the page writes of all stores of a node one at a time. All groups fill their pages at about the same time, and
/// no request waits for a page write. Concurrent page writes would take CPU time from the requests that are being
/// applied (docs/internals/formats/file-io.md).
/// </summary>
internal sealed class PageWriteQueue
{
    /// <summary>The queued writes. The queue is also the lock that guards it.</summary>
    private readonly Queue<Action> _waiting = new();

    /// <summary>
    /// Whether a write is running or has been handed to a disk thread. Guarded by <see cref="_waiting"/>.
    /// </summary>
    private bool _isRunning;

    /// <summary>
    /// Raised when the disk is idle, so that stores write their deferred pages. Handlers must return quickly.
    /// </summary>
    public event Action? Quiet;

#pragma warning disable RS0030 // Only FASTER writes pages, and it never runs in a simulation.
    public PageWriteThrottle Pace { get; init; } = new(TimeProvider.System, Thread.Sleep);
#pragma warning restore RS0030

    public void WriteHeld() => Quiet?.Invoke();

    /// <summary>Queues a write after all earlier writes. The action must not throw.</summary>
    public void Add(Action write)
    {
        lock (_waiting)
        {
            _waiting.Enqueue(write);
            if (_isRunning) return;
            _isRunning = true;
        }

        DiskThreads.Queue(RunNext);
    }

    private void RunNext()
    {
        Action write;
        lock (_waiting) write = _waiting.Dequeue();
        write();
        lock (_waiting)
        {
            _isRunning = _waiting.Count > 0;
            if (!_isRunning) return;
        }

        // The next write is queued instead of run directly, so that reads that are waiting for a disk thread go first.
        DiskThreads.Queue(RunNext);
    }
}
