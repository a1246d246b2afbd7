using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Apply;

/// <summary>
/// Applies the long-running entries of one group, so that the shared apply worker can continue with other groups. The
/// group's later jobs wait until this worker has finished.
/// </summary>
internal sealed class LongApplyWorker : NodeWorker
{
    private readonly Inbox<(ReplicaApplier Applier, ApplyJob.Committed Entries)> _inbox;

    public LongApplyWorker(GroupId group, NodeFailure failure) : base($"apply-group-{group}", failure) =>
        _inbox = new Inbox<(ReplicaApplier, ApplyJob.Committed)>(this);

    public override bool GivesWay => true;

    public void Post(ReplicaApplier applier, ApplyJob.Committed entries) => _inbox.Post((applier, entries));

    protected override MonotonicTime? Turn()
    {
        foreach (var (applier, entries) in _inbox.Drain())
        {
            applier.ApplyAway(entries);
            applier.Replica.ApplyWorker.Post(ApplyJob.Return(applier));
        }
        return null;
    }

    protected override void Abandon(NodeError error)
    {
        foreach (var (_, entries) in _inbox.Drain())
            foreach (var waiting in entries.Waiting) waiting.Fail(error);
    }
}
