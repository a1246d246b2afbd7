using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.HandOffs;

/// <summary>
/// Runs the hand-offs that this node drives. They are async methods whose awaited tasks all complete on this worker, so
/// their continuations also run here. The worker may block on the disk, and starts when it is first needed.
/// </summary>
internal sealed class HandOffWorker : NodeWorker
{
    private readonly IWorkerHost _host;
    private readonly ITimeSource _time;
    private readonly Inbox<Action> _inbox;
    private readonly PriorityQueue<TaskCompletionSource, long> _delays = new();
    private int _isStarted;

    public HandOffWorker(IWorkerHost host, ITimeSource time, NodeFailure failure) : base("hand-offs", failure)
    {
        (_host, _time) = (host, time);
        _inbox = new Inbox<Action>(this);
    }

    public MonotonicTime Now => _time.Now;

    /// <summary>Queues an action to run on this worker. Thread-safe.</summary>
    public void Post(Action work)
    {
        _inbox.Post(work);
        if (Interlocked.Exchange(ref _isStarted, 1) == 0) StartOn(_host);
    }

    /// <summary>
    /// Returns a task that completes on this worker after the given time. Call it only on this worker.
    /// </summary>
    public Task DelayAsync(TimeSpan time)
    {
        var delay = new TaskCompletionSource();
        _delays.Enqueue(delay, (Now + time).Nanoseconds);
        return delay.Task;
    }

    protected override MonotonicTime? RunIteration()
    {
        foreach (var work in _inbox.Drain()) work();
        var now = Now.Nanoseconds;
        while (_delays.TryPeek(out _, out var due) && due <= now) _delays.Dequeue().SetResult();
        return _delays.TryPeek(out _, out var next) ? new MonotonicTime(next) : null;
    }

    /// <summary>
    /// Discards the queued work. No caller waits for this worker, and the next leader continues its hand-offs.
    /// </summary>
    protected override void Abandon(NodeError error) => _inbox.Drain();
}
