using KvStore.Node.Apply;
using KvStore.Raft;
using KvStore.StateMachine.Locks;

namespace KvStore.Node.Locks;

/// <summary>
/// The callers on this node that wait for or watch locks. Apply workers report lock events to this class. Any thread
/// may add and remove waits and watches.
/// </summary>
internal sealed class LockWaits : ILockListener
{
    private readonly Dictionary<(GroupId, string, ulong), List<LockWait>> _waits = [];
    private readonly Dictionary<(GroupId, string), List<LockChangeSubscription>> _watches = [];

    /// <summary>Guards this object and the state of each <see cref="LockWait"/>.</summary>
    internal Lock Gate { get; } = new();

    public LockWait Add(GroupId group, string name, ulong lease, Action<LockClaimResult, NodeError?> completed)
    {
        var wait = new LockWait(this, group, name, lease, completed);
        lock (Gate)
        {
            if (!_waits.TryGetValue((group, name, lease), out var list)) _waits.Add((group, name, lease), list = []);
            list.Add(wait);
        }
        return wait;
    }

    public LockChangeSubscription Watch(GroupId group, string name, Action changed)
    {
        var watch = new LockChangeSubscription(this, group, name, changed);
        lock (Gate)
        {
            if (!_watches.TryGetValue((group, name), out var list)) _watches.Add((group, name), list = []);
            list.Add(watch);
        }
        return watch;
    }

    internal void Remove(LockWait wait)
    {
        if (!_waits.TryGetValue((wait.Group, wait.Lock, wait.Lease), out var list)) return;
        list.Remove(wait);
        if (list.Count == 0) _waits.Remove((wait.Group, wait.Lock, wait.Lease));
    }

    internal void Remove(LockChangeSubscription watch)
    {
        lock (Gate)
        {
            if (!_watches.TryGetValue((watch.Group, watch.Lock), out var list)) return;
            list.Remove(watch);
            if (list.Count == 0) _watches.Remove((watch.Group, watch.Lock));
        }
    }

    public void Happened(GroupId group, LogIndex index, IReadOnlyList<LockEvent> events)
    {
        foreach (var what in events)
        {
            if (what.Kind is LockEventKind.Granted or LockEventKind.Dropped)
                foreach (var wait in WaitsFor(group, what)) wait.Happened(index, what);
            if (what.Kind is LockEventKind.Granted or LockEventKind.Changed)
                foreach (var watch in WatchesOf(group, what.Lock)) watch.Changed();
        }
    }

    /// <summary>
    /// Uses the lock table of an installed snapshot to derive the lock events that this replica has skipped.
    /// </summary>
    public void Replaced(GroupId group, LogIndex index, LockTable locks)
    {
        foreach (var wait in WaitsOf(group))
        {
            var result = locks.ResultFor(wait.Lock, wait.Lease);
            if (result is { IsGranted: true } held)
                wait.Happened(index, new LockEvent(LockEventKind.Granted, wait.Lock, wait.Lease, held.Token));
            else if (result is null)
                wait.Happened(index, new LockEvent(LockEventKind.Dropped, wait.Lock, wait.Lease, 0));
        }
        NotifyAll(group);
    }

    public void Fail(GroupId group, NodeError error)
    {
        // The claims stay in the group, or are on their way to its leader.
        foreach (var wait in WaitsOf(group)) wait.Complete(default, error with { OutcomeUnknown = true });
        NotifyAll(group);
    }

    /// <summary>
    /// Fails only the queued claims, which stay in their queues. The leader answers the others, whatever this replica
    /// has applied.
    /// </summary>
    public void Lags(GroupId group, NodeError error)
    {
        foreach (var wait in WaitsOf(group))
            if (wait.Queued.IsCompleted) wait.Complete(default, error with { OutcomeUnknown = true });
        NotifyAll(group);
    }

    /// <summary>Makes every subscriber read its lock, which fails unless the replica is up to date.</summary>
    private void NotifyAll(GroupId group)
    {
        List<LockChangeSubscription> watching;
        lock (Gate) watching = [.. _watches.Where(pair => pair.Key.Item1 == group).SelectMany(pair => pair.Value)];
        foreach (var watch in watching) watch.Changed();
    }

    private List<LockWait> WaitsOf(GroupId group)
    {
        lock (Gate) return [.. _waits.Where(pair => pair.Key.Item1 == group).SelectMany(pair => pair.Value)];
    }

    private List<LockWait> WaitsFor(GroupId group, in LockEvent what)
    {
        lock (Gate) return _waits.TryGetValue((group, what.Lock, what.Lease), out var list) ? [.. list] : [];
    }

    private List<LockChangeSubscription> WatchesOf(GroupId group, string name)
    {
        lock (Gate) return _watches.TryGetValue((group, name), out var list) ? [.. list] : [];
    }
}
