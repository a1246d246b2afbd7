using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Apply;

/// <summary>
/// The few <see cref="LongApplyWorker"/>s that all groups of a node share. Each starts when it is first needed.
/// Thread-safe.
/// </summary>
internal sealed class LongApplyPool(IWorkerHost host, NodeFailure failure)
{
    private const int WorkersPerPriority = 4;

    private readonly Lock _lock = new();
    private readonly LongApplyWorker?[] _low = new LongApplyWorker?[WorkersPerPriority];
    private readonly LongApplyWorker?[] _normal = new LongApplyWorker?[WorkersPerPriority];

    /// <summary>Gives the entries to the least busy worker. Among equals, a group keeps using the same one.</summary>
    public void Post(ReplicaApplier applier, ApplyJob.Committed entries)
    {
        var isInHandOff = applier.Machine.HandOffs is { Outgoing: not null } or { Incoming: not null };
        var priority = isInHandOff && host.HasPriorities ? LongApplyPriority.Normal : LongApplyPriority.Low;
        lock (_lock) WorkerFor(applier.Replica.Group, priority).Post(applier, entries);
    }

    private LongApplyWorker WorkerFor(GroupId group, LongApplyPriority priority)
    {
        var workers = priority == LongApplyPriority.Low ? _low : _normal;
        var chosen = (int)(group.Value % WorkersPerPriority);
        for (var other = 0; other < WorkersPerPriority; other++)
            if ((workers[other]?.Pending ?? 0) < (workers[chosen]?.Pending ?? 0)) chosen = other;
        if (workers[chosen] is { } running) return running;
        var worker = new LongApplyWorker(chosen, priority, failure);
        worker.StartOn(host);
        return workers[chosen] = worker;
    }
}
