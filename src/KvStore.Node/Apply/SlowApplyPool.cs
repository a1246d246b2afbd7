using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Apply;

/// <summary>
/// The few <see cref="SlowApplyWorker"/>s that all groups of a node share. Each starts when it is first needed.
/// Thread-safe.
/// </summary>
internal sealed class SlowApplyPool(IWorkerHost host, NodeFailure failure)
{
    private const int Workers = 4;

    private readonly Lock _lock = new();
    private readonly SlowApplyWorker?[] _workers = new SlowApplyWorker?[Workers];

    /// <summary>
    /// Posts the entries to the least busy worker. If several workers are equally busy, the same group always picks the
    /// same worker.
    /// </summary>
    public void Post(ReplicaApplier applier, ApplyJob.Committed entries)
    {
        lock (_lock) WorkerFor(applier.Replica.Group).Post(applier, entries);
    }

    private SlowApplyWorker WorkerFor(GroupId group)
    {
        var chosen = (int)(group.Value % Workers);
        for (var other = 0; other < Workers; other++)
            if ((_workers[other]?.Pending ?? 0) < (_workers[chosen]?.Pending ?? 0)) chosen = other;
        if (_workers[chosen] is { } running) return running;
        var worker = new SlowApplyWorker(chosen, failure);
        worker.StartOn(host);
        return _workers[chosen] = worker;
    }
}
