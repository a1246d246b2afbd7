using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Routing;

/// <summary>
/// Holds the requests that wait for a hand-off (a range split, move or merge). Their conditions are evaluated whenever
/// the cluster map or a group's hand-off has changed, so a request continues without waiting for a timer. The worker
/// starts when it is first needed.
/// </summary>
internal sealed class HandOffWaits(IWorkerHost host, ITimeSource time, long bytesMax, NodeFailure failure)
    : NodeWorker("hand-off-waits", failure)
{
    /// <summary>
    /// The interval after which a waiting request is routed again even if nothing has changed. This is needed because a
    /// node without a replica of the range cannot see that an aborted move has reopened the range.
    /// </summary>
    public static readonly TimeSpan PlanAgainAfter = TimeSpan.FromMilliseconds(20);

    private const int WaitersMax = 100_000;

    private readonly Lock _lock = new();
    private readonly List<Waiter> _waiters = [];
    private long _bytes;
    private bool _isStarted;
    private bool _isClosed;

    private sealed record Waiter(Func<bool> IsReady, MonotonicTime Until, int Bytes, Action Resume);

    /// <summary>
    /// Adds a waiting request. Returns false if too many requests are waiting or the node is stopping. Thread-safe.
    /// </summary>
    /// <param name="isReady">The condition. It must be quick and thread-safe.</param>
    /// <param name="until">The time at which the request continues even if the condition does not hold.</param>
    /// <param name="bytes">The memory that the request holds.</param>
    /// <param name="resume">Called once, in order of arrival. It must be quick and must not throw.</param>
    public bool TryAdd(Func<bool> isReady, MonotonicTime until, int bytes, Action resume)
    {
        bool wasStarted;
        lock (_lock)
        {
            if (_isClosed || _waiters.Count >= WaitersMax || _bytes + bytes > bytesMax) return false;
            _waiters.Add(new Waiter(isReady, until, bytes, resume));
            _bytes += bytes;
            (wasStarted, _isStarted) = (_isStarted, true);
        }
        if (wasStarted) Wake();
        else StartOn(host);
        return true;
    }

    /// <summary>Returns whether the condition holds, as soon as it does or at the given time. Thread-safe.</summary>
    public async Task<bool> WaitAsync(Func<bool> isReady, MonotonicTime until)
    {
        var resumed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!isReady() && TryAdd(isReady, until, 0, resumed.SetResult)) await resumed.Task;
        return isReady();
    }

    /// <summary>
    /// Waits briefly for a newer map after a group has refused one of the routes of <paramref name="outdated"/>.
    /// Returns false if the caller should give up instead of planning again. Thread-safe.
    /// </summary>
    public async Task<bool> AwaitNewerMapAsync(Func<ClusterMap?> map, ClusterMap outdated, MonotonicTime deadline)
    {
        var until = time.Now + PlanAgainAfter;
        if (map() is not { } current || current.HandOffs.Count + current.EndedHandOffs.Count == 0 || until > deadline)
            return false;
        return await WaitAsync(() => map() != outdated, until) || time.Now >= until;
    }

    /// <summary>Resumes all requests on the calling thread, and accepts no more.</summary>
    public void Close()
    {
        lock (_lock) _isClosed = true;
        Resume(static _ => true);
    }

    protected override MonotonicTime? RunIteration()
    {
        var now = time.Now;
        Resume(waiter => waiter.Until <= now || waiter.IsReady());
        lock (_lock)
            return _waiters.Count == 0 ? null : new MonotonicTime(_waiters.Min(waiter => waiter.Until.Nanoseconds));
    }

    protected override void Abandon(NodeError error) => Close();

    private void Resume(Predicate<Waiter> isDue)
    {
        var due = new List<Waiter>();
        lock (_lock)
        {
            _waiters.RemoveAll(waiter =>
            {
                if (!isDue(waiter)) return false;
                due.Add(waiter);
                _bytes -= waiter.Bytes;
                return true;
            });
        }
        foreach (var waiter in due) waiter.Resume();
    }
}
