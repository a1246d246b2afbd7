using KvStore.Etcd;
using KvStore.Node;
using KvStore.Raft;

namespace KvStore.Server.Etcd;

/// <summary>Answers Maintenance.MoveLeader for the group of a keyspace.</summary>
internal sealed class EtcdLeadership(KvNode node)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Completes when the target is the leader. As in etcd, only the current leader accepts the call.
    /// </summary>
    public async Task MoveAsync(GroupId group, NodeId target, CancellationToken cancellationToken)
    {
        if (!node.Leads(group)) throw EtcdError.NotLeader.ToException();
        if (target == node.Id) return;
        if (node.Health.TransferRefusal(target) is not null || !node.TransferLeadership(group, target))
            throw (node.Leads(group) ? EtcdError.BadLeaderTransferee : EtcdError.NotLeader).ToException();
        for (var waited = TimeSpan.Zero; node.LeaderOf(group) != target; waited += PollInterval)
        {
            if (waited >= Timeout) throw EtcdError.TimedOut.ToException();
            await Ambient.Delay(PollInterval, cancellationToken).ConfigureAwait(false);
        }
    }
}
