using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Simulation.World;

/// <summary>Tracks when one worker is next due to run, and whether it is blocked from running.</summary>
internal sealed class VirtualWorker(IWorker worker, NodeClock clock, VirtualWorkerHost host, int place) : IWakeup
{
    private const long Always = long.MinValue, Never = long.MaxValue;

    private MonotonicTime? _due;
    private bool _woken = true;

    /// <summary>For the writer of a slow disk, the time at which the requested sync completes.</summary>
    private MonotonicTime? _syncedAt;
    /// <summary>Whether the worker is paused within an iteration while the rest of the simulation continues.</summary>
    private bool _isInside;

    public string Name => worker.Name;
    /// <summary>The index of this worker in its host's list of workers.</summary>
    public int Place => place;
    public bool IsStalled { get; set; }
    public bool IsBrief => worker.IsBrief;

    /// <summary>
    /// The virtual time in nanoseconds at which the worker becomes runnable. For an idle or blocked worker, this is a
    /// time that is never reached.
    /// </summary>
    public long RunnableFrom
    {
        get
        {
            if (IsStalled || _isInside) return Never;
            if (_woken) return _syncedAt is { } synced ? clock.TrueTimeOf(synced).Nanoseconds : Always;
            return _due is { } due ? clock.TrueTimeOf(due).Nanoseconds : Never;
        }
    }

    public void Wake()
    {
        if (_woken) return;
        _syncedAt = host.SyncDelay > TimeSpan.Zero && worker.Role == WorkerRole.Log ? clock.Now + host.SyncDelay : null;
        _woken = true;
        host.Update(this);
    }

    public void RunIteration()
    {
        _woken = false;
        _due = null;
        _isInside = true;
        host.Update(this);
        try
        {
            _due = worker.Run();
        }
        catch (LifeEndedException)
        {
            // The node had failed, and its process was killed while it was answering the pending callers. The worker
            // must not run again.
            _woken = false;
        }
        finally
        {
            _isInside = false;
            host.Update(this);
        }
    }
}
