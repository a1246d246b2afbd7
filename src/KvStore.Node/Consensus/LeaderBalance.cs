using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Consensus;

/// <summary>
/// Spreads leaders evenly over the nodes, which report how many groups they lead in heartbeat responses. Leadership is
/// transferred to a voter whose node leads at least two groups fewer than this node; a smaller difference would make
/// transfers oscillate. A busy node also gives a busy group to a node with spare CPU time, which is cheaper than moving
/// a range. Leadership never moves to a less preferred region. It is also not balanced among nodes on one machine,
/// because they share its CPUs (docs/internals/decisions/first-leaders.md).
/// </summary>
internal sealed class LeaderBalance(GroupReplica replica, DriverServices services, FollowerProgress followers)
{
    /// <summary>The time for which a replica leads before its leadership is balanced.</summary>
    private static readonly TimeSpan Tenure = TimeSpan.FromSeconds(15);

    /// <summary>The time in which a node's transfers to even out the counts reach the reports of its peers.</summary>
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(250);

    /// <summary>The time for which a node is busy and transfers nothing before it sheds load.</summary>
    private static readonly TimeSpan Rest = TimeSpan.FromSeconds(30);
    /// <summary>
    /// The time for which the groups of a sick peer stay where they have gone, so that none moves more than away and
    /// back. After that, the healthy nodes even out their counts without it.
    /// </summary>
    private static readonly TimeSpan Incident = TimeSpan.FromMinutes(3);

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>A smaller difference in CPU utilization is noise.</summary>
    private const double CpuMargin = 0.05;

    /// <summary>If a group has more of its node's load than this, a transfer would only move the bottleneck.</summary>
    private const double LoadShareMax = 0.75;

    private MonotonicTime _next, _quietAt;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (now < _next || raft.Role != RaftRole.Leader || replica.Group == GroupId.Meta) return;
        _next = now + Interval;
        var (cpu, policy) = (replica.Utilization.Cpu, services.Options.BalancingPolicy);
        if (cpu < policy.UtilizationHigh) _quietAt = now;
        if (followers.LeadsFor(now) < Tenure || services.Map() is not { } map
            || map.Find(replica.Group) is not { Wanted.Count: 0 } group
            || map.Find(services.Options.Id) is not { } self)
            return;
        var isIncident = group.Voters.Any(voter => now - services.Health.Peers.UnwellSince(voter.Node, now) < Incident);
        var candidates = group.Replicas
            .Where(other => other.Kind == ReplicaKind.Voter && raft.Configuration.IsVoter(other.Id)
                && followers.HasRespondedWithin(other.Id, now, services.Options.ElectionTimeoutMin)
                && !followers.DeclinesLeadership(other.Id)
                && map.Find(other.Node) is { State: NodeState.Active } node && !node.SharesMachineWith(self)
                && group.Placement.RankOf(node.Region) <= group.Placement.RankOf(self.Region))
            .Select(other => (other.Id, other.Node, Cpu: followers.CpuOfNodeOf(other.Id),
                Led: services.Led.ExpectedOf(other.Node, followers.LedByNodeOf(other.Id), now)))
            .ToList();
        if (candidates.Count == 0) return;
        var share = replica.Load.TotalRate() / Math.Max(policy.LoadMin, services.Led.TotalRate());
        var (cost, led) = (share * cpu, services.Led.CountKept(now));
        var shedsLoad = map.Balancing == BalancingMode.On && now - _quietAt >= Rest && cost >= CpuMargin
            && share <= LoadShareMax && followers.LeadsFor(now) >= Rest;
        var forLoad = candidates.Where(other => shedsLoad && other.Cpu + cost < cpu - CpuMargin);
        // Evening out the counts should not undo a transfer for load. Only half of the cost counts here, because a
        // follower already does part of the work, and an overestimate would leave a restarted node without leaders.
        var forCount = candidates.Where(other => !isIncident && other.Led + 1 < led
            && (cost < CpuMargin || (other.Cpu ?? 0) + cost / 2 <= Math.Max(cpu, policy.UtilizationHigh)));
        if (forLoad.OrderBy(other => other.Cpu).ToList() is [var idlest, ..] && services.Led.TryHandOver(now, Rest))
        {
            Transfer(idlest.Id, idlest.Node, idlest.Led);
        }
        else if (forCount.OrderBy(other => other.Led).ToList() is [var emptiest, ..])
        {
            if (services.Led.TryHandOver(now, Pace)) Transfer(emptiest.Id, emptiest.Node, emptiest.Led);
            else _next = now + Pace;
        }

        void Transfer(ReplicaId successor, NodeId node, long ledBefore)
        {
            // Writes wait during a transfer, so one that fails is not repeated soon.
            _next = now + Tenure;
            raft.TransferLeadership(successor, now);
            services.Led.NoteTransfer(replica.Group, node, ledBefore, now);
        }
    }
}
