using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Membership;

/// <summary>
/// Hands a leadership over while its node is sick, or an operator has evicted the node's leaders. Unlike
/// <see cref="LeaderBalance"/>, it also moves the meta group, moves within one machine, and leaves the preferred
/// region if no voter there is willing. Without a willing voter, the leadership stays.
/// </summary>
internal sealed class LeaderEviction(GroupReplica replica, DriverServices services, FollowerProgress followers)
{
    /// <summary>The delay before a failed transfer is repeated, because writes wait during a transfer.</summary>
    private static readonly TimeSpan RetryAfter = TimeSpan.FromSeconds(5);

    private MonotonicTime _next;

    /// <summary>Call it on the leader. Returns true if it has begun a transfer.</summary>
    public bool TryRun(RaftNode raft, CatchUpTracker marks, MonotonicTime now)
    {
        if (!services.Health.EvictsLeaders || now < _next || services.Map() is not { } map
            || map.Find(replica.Group) is not { } members)
            return false;
        var candidates =
            from voter in members.Wanted.Count > 0 ? members.Wanted : members.Replicas
            where voter.Kind == ReplicaKind.Voter && raft.Configuration.IsVoter(voter.Id)
                && followers.HasRespondedWithin(voter.Id, now, services.Options.ElectionTimeoutMin)
                && !followers.DeclinesLeadership(voter.Id)
                && marks.IsCloseBehind(followers.Of(voter.Id), raft.ConfigurationIndexAt(raft.Commit), now)
            let node = map.Find(voter.Node)
            where node is { State: NodeState.Active }
            let led = services.Led.ExpectedOf(voter.Node, followers.LedByNodeOf(voter.Id), now)
            orderby members.Placement.RankOf(node.Region), led
            select (Voter: voter, Led: led);
        if (candidates.ToList() is not [var successor, ..] || !raft.TransferLeadership(successor.Voter.Id, now))
            return false;
        _next = now + RetryAfter;
        services.Led.NoteTransfer(replica.Group, successor.Voter.Node, successor.Led, now);
        services.Health.CountEviction();
        return true;
    }
}
