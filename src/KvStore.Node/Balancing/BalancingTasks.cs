using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// The part of balancing that runs on the loop of the meta group. Every replica keeps the history of hand-offs, and the
/// leader starts the rounds of the <see cref="Balancer"/>.
/// </summary>
internal sealed class BalancingTasks(GroupReplica replica, DriverServices services, FollowerProgress followers,
    Balancer balancer)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    private HandOffHistory _history = HandOffHistory.Empty;
    private MonotonicTime _next;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (replica.Group != GroupId.Meta || now < _next) return;
        _next = now + Interval;
        if (raft.Role != RaftRole.Leader) balancer.Resign();
        if (replica.Machine?.Map is not { } map
            || (map.Balancing == BalancingMode.Off && !services.Options.SurveysWhileOff && !balancer.HasReaders
                && map.Policies.Misplaced.Count == 0))
            return;
        _history = _history.With(map, now, services.WallClock().ToUnixTimeMilliseconds());
        // Start balancing only after this replica has been the leader for an election timeout. Before that, it cannot
        // tell which nodes are down.
        if (raft.Role == RaftRole.Leader && followers.LeadsFor(now) >= services.Options.ElectionTimeoutMax)
            balancer.Run(raft.Term, map, _history, () => LiveNodes(map, now), now);
    }

    private HashSet<NodeId> LiveNodes(ClusterMap map, MonotonicTime now) =>
    [
        services.Options.Id,
        .. map.Find(GroupId.Meta)!.Replicas.Where(member => !map.IsLost(member)
            && followers.HasRespondedWithin(member.Id, now, services.Options.ElectionTimeoutMax)).Select(member =>
            member.Node),
    ];
}
