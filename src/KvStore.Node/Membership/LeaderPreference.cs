using KvStore.Node.Consensus;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Membership;

/// <summary>
/// Transfers leadership to a more preferred region as soon as a voter there has caught up. Elections ignore the
/// preference, so a group that has lost its preferred region elects a leader as quickly as any other.
/// </summary>
internal sealed class LeaderPreference(DriverServices services, FollowerProgress followers)
{
    /// <summary>
    /// The delay before a failed leadership transfer is retried. It is needed because writes wait during a transfer.
    /// </summary>
    private static readonly TimeSpan RetryAfter = TimeSpan.FromSeconds(5);

    private MonotonicTime _next;

    /// <summary>Call it on the leader while the group's members are not changing.</summary>
    public void Run(RaftNode raft, GroupDescriptor group, CatchUpTracker marks, MonotonicTime now)
    {
        if (group.Placement.LeaderRegions.Count == 0 || now < _next || services.Map() is not { } map
            || RankOf(map, group, services.Options.Id) is not (> 0 and var own))
            return;
        var successor = group.Voters
            .Where(voter => RankOf(map, group, voter.Node) < own && raft.Configuration.IsVoter(voter.Id)
                && followers.HasRespondedWithin(voter.Id, now, services.Options.ElectionTimeoutMin)
                && !followers.DeclinesLeadership(voter.Id)
                && marks.IsCloseBehind(followers.Of(voter.Id), raft.ConfigurationIndexAt(raft.Commit), now))
            .MinBy(voter => (RankOf(map, group, voter.Node), followers.LedByNodeOf(voter.Id)));
        if (successor is not null && raft.TransferLeadership(successor.Id, now)) _next = now + RetryAfter;
    }

    /// <summary>
    /// Ranks a node as the group's leader; lower is better. A node that is not active ranks last, because it must not
    /// lead.
    /// </summary>
    private static int RankOf(ClusterMap map, GroupDescriptor group, NodeId id) =>
        map.Find(id) is { State: NodeState.Active } node ? group.Placement.RankOf(node.Region) : int.MaxValue;
}
