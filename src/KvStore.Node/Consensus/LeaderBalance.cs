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

    private MonotonicTime _next;

    /// <summary>The last time at which this node was seen not to be busy.</summary>
    private MonotonicTime _quietAt;

    private BalancingPolicy Policy => services.Options.BalancingPolicy;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (now < _next || raft.Role != RaftRole.Leader || replica.Group == GroupId.Meta) return;
        _next = now + Interval;

        var cpu = replica.Utilization.Cpu;
        if (cpu < Policy.UtilizationHigh) _quietAt = now;

        // A group keeps a new leader, and keeps its leader while its replicas are being changed.
        if (followers.LeadsFor(now) < Tenure || services.Map() is not { } map) return;
        if (map.Find(replica.Group) is not { Wanted.Count: 0 } group) return;
        if (map.Find(services.Options.Id) is not { } self) return;

        var isIncident = group.Voters.Any(voter => now - services.Health.Peers.UnwellSince(voter.Node, now) < Incident);
        var candidates = FindCandidates(raft, map, group, self, now);
        if (candidates.Count == 0) return;

        var share = replica.Load.TotalRate() / Math.Max(Policy.LoadMin, services.Led.TotalRate());
        var load = new OwnLoad(cpu, share, services.Led.CountKept(now));

        // Shedding load takes precedence over evening out the counts.
        if (ChooseForLoad(candidates, load, map, now) is { } idlest && services.Led.TryHandOver(now, Rest))
        {
            Transfer(raft, idlest, now);
        }
        else if (!isIncident && ChooseForCount(candidates, load) is { } emptiest)
        {
            if (services.Led.TryHandOver(now, Pace)) Transfer(raft, emptiest, now);
            else _next = now + Pace;
        }
    }

    /// <summary>Returns the voters that are eligible to take over the leadership.</summary>
    private List<Candidate> FindCandidates(RaftNode raft, ClusterMap map, GroupDescriptor group, NodeDescriptor self,
        MonotonicTime now)
    {
        var candidates = new List<Candidate>();
        foreach (var voter in group.Voters)
        {
            var canLead = raft.Configuration.IsVoter(voter.Id)
                && followers.HasRespondedWithin(voter.Id, now, services.Options.ElectionTimeoutMin)
                && !followers.DeclinesLeadership(voter.Id) && !services.Health.HasStalledDisk(voter.Node);
            if (!canLead || map.Find(voter.Node) is not { State: NodeState.Active } node) continue;

            var isInWorseRegion = group.Placement.RankOf(node.Region) > group.Placement.RankOf(self.Region);
            if (node.SharesMachineWith(self) || isInWorseRegion) continue;

            var led = services.Led.ExpectedOf(voter.Node, followers.LedByNodeOf(voter.Id), now);
            candidates.Add(new Candidate(voter.Id, voter.Node, followers.CpuOfNodeOf(voter.Id), led));
        }

        return candidates;
    }

    /// <summary>Returns the idlest candidate if this node should shed the group's load, or otherwise null.</summary>
    private Candidate? ChooseForLoad(List<Candidate> candidates, OwnLoad load, ClusterMap map, MonotonicTime now)
    {
        var hasLongBeenBusy = now - _quietAt >= Rest && followers.LeadsFor(now) >= Rest;
        var isWorthMoving = load.GroupCpu >= CpuMargin && load.GroupShare <= LoadShareMax;
        if (map.Balancing != BalancingMode.On || !hasLongBeenBusy || !isWorthMoving) return null;

        // Even with the group's load, the successor must be less busy than this node is now.
        return candidates.Where(other => other.Cpu + load.GroupCpu < load.Cpu - CpuMargin).MinBy(other => other.Cpu);
    }

    /// <summary>Returns the candidate that leads the fewest groups, or null if the counts are even.</summary>
    private Candidate? ChooseForCount(List<Candidate> candidates, OwnLoad load)
    {
        // Evening out the counts should not undo a transfer for load. Only half of the cost counts here, because a
        // follower already does part of the work, and an overestimate would leave a restarted node without leaders.
        var cpuMax = Math.Max(load.Cpu, Policy.UtilizationHigh);
        bool HasRoom(Candidate other) => load.GroupCpu < CpuMargin || (other.Cpu ?? 0) + load.GroupCpu / 2 <= cpuMax;

        return candidates.Where(other => other.Led + 1 < load.Led && HasRoom(other)).MinBy(other => other.Led);
    }

    private void Transfer(RaftNode raft, Candidate successor, MonotonicTime now)
    {
        // Writes wait during a transfer, so one that fails is not repeated soon.
        _next = now + Tenure;

        raft.TransferLeadership(successor.Id, now);
        services.Led.NoteTransfer(replica.Group, successor.Node, successor.Led, now);
    }

    /// <param name="Cpu">The CPU utilization of the voter's node, or null if it has reported none.</param>
    /// <param name="Led">The number of groups that the node leads once this node's transfers have arrived.</param>
    private sealed record Candidate(ReplicaId Id, NodeId Node, double? Cpu, long Led);

    /// <param name="Cpu">The CPU utilization of this node.</param>
    /// <param name="GroupShare">The group's share of the operations that this node leads.</param>
    /// <param name="Led">The number of groups that this node leads and is not handing over.</param>
    private readonly record struct OwnLoad(double Cpu, double GroupShare, int Led)
    {
        /// <summary>The estimated CPU utilization that leading the group causes.</summary>
        public double GroupCpu => GroupShare * Cpu;
    }
}
