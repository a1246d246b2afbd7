using KvStore.Node.Time;
using KvStore.Raft;

namespace KvStore.Node.Workers;

/// <summary>
/// Runs slow work that must not block a replica loop, one item at a time. This includes reading and installing
/// snapshots, completing checkpoints, reclaiming space and creating replicas.
/// </summary>
internal sealed class BackgroundWorker : NodeWorker
{
    private readonly ITimeSource _time;
    private readonly Inbox<Action> _inbox;
    private readonly List<Func<MonotonicTime, MonotonicTime?>> _timers = [];

    public BackgroundWorker(ITimeSource time, NodeFailure failure, string name = "background") : base(name, failure)
    {
        _time = time;
        _inbox = new Inbox<Action>(this);
    }

    public void Post(Action work) => _inbox.Post(work);

    /// <summary>
    /// Registers a timer callback. It is called in every iteration with the current time, and returns the time of its
    /// next call or null. Call this method before the worker starts.
    /// </summary>
    public void AddTimer(Func<MonotonicTime, MonotonicTime?> timer) => _timers.Add(timer);

    protected override MonotonicTime? RunIteration()
    {
        var posted = _inbox.Drain();
        foreach (var work in posted) work();
        // Clear the list now, because the worker may not run again for a long time. A finished work item could
        // otherwise keep the whole state of a replica in memory.
        posted.Clear();
        MonotonicTime? again = null;
        foreach (var timer in _timers)
            if (timer(_time.Now) is { } at && (again is null || at < again)) again = at;
        return again;
    }

    /// <summary>
    /// Discards the queued work. No caller waits for this worker, and the replica loops report the failure to callers.
    /// </summary>
    protected override void Abandon(NodeError error) => _inbox.Drain();
}
