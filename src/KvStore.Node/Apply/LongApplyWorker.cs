using KvStore.Node.Workers;
using KvStore.Raft;

namespace KvStore.Node.Apply;

/// <summary>
/// Applies the entries of one group that take long, so that the apply worker, which it shares with other groups, goes
/// on with theirs. The group's own later jobs wait until the applier is back.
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
