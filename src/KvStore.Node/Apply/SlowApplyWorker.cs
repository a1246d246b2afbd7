using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Apply;

/// <summary>
/// Applies the long-running entries, so that the apply worker can continue with other groups. A group's later jobs wait
/// until this worker has finished its entries.
/// </summary>
internal sealed class SlowApplyWorker : NodeWorker
{
    private readonly Inbox<(ReplicaApplier Applier, ApplyJob.Committed Entries)> _inbox;
    private int _pending;

    public SlowApplyWorker(int number, NodeFailure failure) : base($"apply-long-{number}", failure) =>
        _inbox = new Inbox<(ReplicaApplier, ApplyJob.Committed)>(this);

    public override WorkerRole Role => WorkerRole.Apply;

    /// <summary>The number of posted jobs that have not finished.</summary>
    public int Pending => Volatile.Read(ref _pending);

    public void Post(ReplicaApplier applier, ApplyJob.Committed entries)
    {
        Interlocked.Increment(ref _pending);
        _inbox.Post((applier, entries));
    }

    protected override MonotonicTime? RunIteration()
    {
        var jobs = _inbox.Drain();
        foreach (var (applier, entries) in jobs)
        {
            applier.ApplyOnSlowWorker(entries);
            Interlocked.Decrement(ref _pending);
            applier.Replica.ApplyWorker.Post(ApplyJob.Return(applier));
        }
        // Clear the list now, because the worker may not run again for a long time. A finished job would otherwise keep
        // the state of a removed replica in memory.
        jobs.Clear();
        return null;
    }

    protected override void Abandon(NodeError error)
    {
        foreach (var (_, entries) in _inbox.Drain())
            foreach (var waiting in entries.Waiting) waiting.Fail(error);
    }
}
