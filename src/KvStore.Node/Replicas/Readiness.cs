using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Replicas;

/// <summary>Determines whether a node is ready to serve requests, and describes the reason if it is not.</summary>
internal static class Readiness
{
    private const int VotersToSpareOne = 3;

    /// <summary>
    /// How long a replica may be out of date, for example for lack of memory, before its node is no longer ready. While
    /// a voter lags longer, its group cannot afford to lose another voter.
    /// </summary>
    public static readonly TimeSpan BehindMax = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The maximum staleness of a replica that counts as current. A replica confirms that it is up to date once per
    /// <see cref="NodeOptions.RecoveryPointInterval"/>.
    /// </summary>
    private static readonly TimeSpan LagMax = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Whether a replica serves reads and has recently applied everything that was committed. After a restart this is
    /// false until the replica has caught up.
    /// </summary>
    public static bool IsCurrent(GroupReplica replica, MonotonicTime now) =>
        replica is { StoppedReason: null, Corruption: null, Receiving: null }
        && replica.Machine is { Reconciliation.BlocksRequests: false } && IsFresh(replica, now);

    /// <summary>Whether a replica has recently applied everything that was committed.</summary>
    public static bool IsFresh(GroupReplica replica, MonotonicTime now) =>
        replica.HasCaughtUp && now - replica.FreshSince <= LagMax;

    /// <summary>
    /// Returns the reason why the node is not ready, or null if it is. A ready node has the cluster map. Its meta
    /// replica and its voters are running, know a leader, keep up, and have the ranges that the map assigns to their
    /// groups.
    /// </summary>
    /// <remarks>
    /// While all nodes are ready, any one of them can stop, which rolling restarts and disruption budgets rely on. A
    /// learner of a data group affects readiness only if the group needs it as a voter. Otherwise a copy in progress,
    /// or the loss of a read replica's source region, would take a healthy node out of its load balancer.
    /// </remarks>
    /// <param name="isIgnored">Selects groups that do not count.</param>
    public static string? Reason(NodeId self, NodeView view, Func<GroupDescriptor, bool>? isIgnored = null)
    {
        if (view.Map is not { } map) return "there is no cluster map yet";
        if (map.CheckMinimum() is { } early) return early.Message;
        foreach (var group in map.Groups)
        {
            var isAwaited = IsVoteAwaited(group, self, map);
            var counts = isAwaited || group.Replicas.Any(replica =>
                replica.Node == self && (replica.Kind == ReplicaKind.Voter || group.Id == GroupId.Meta));
            if (!counts || IsBeingAdded(group, self, view) || isIgnored?.Invoke(group) == true) continue;
            if (group.Voters.All(map.IsLost)) return $"group {group.Id} has no voter left: run kvctl cluster recover";
            if (view.Find(group.Id) is not { } local) return $"the replica of group {group.Id} is being created";
            if (local.StoppedReason is { } stopped) return $"the replica of group {group.Id} has stopped: {stopped}";
            if (local.View.Leader == NodeId.None) return $"group {group.Id} has no leader";
            if (local.Machine is not { } machine) return $"the replica of group {group.Id} is switching to a snapshot";
            if (!local.HasCaughtUp && local.Receiving is { } progress)
                return $"the replica of group {group.Id} is receiving a snapshot: {progress}";
            if (!local.HasCaughtUp) return $"the replica of group {group.Id} is catching up";
            if (local.IsBehind) return $"the replica of group {group.Id} is behind its leader";
            if (isAwaited) return $"the replica of group {group.Id} is being rebuilt, and does not vote yet";
            if (machine.Reconciliation.BlocksRequests) return $"group {group.Id} is verifying leases after a recovery";
            if (map.Ranges.FirstOrDefault(
                range => range.Group == group.Id && machine.Owned.Find(range.Id) is null) is { } missing)
                return $"group {group.Id} does not hold range {missing.Id} yet";
        }
        return null;
    }

    /// <summary>
    /// Whether the group is waiting for a new voter on this node. That is the case if the node's voter is lost or being
    /// replaced, or if the group has fewer than three voters and one is being added here.
    /// </summary>
    private static bool IsVoteAwaited(GroupDescriptor group, NodeId self, ClusterMap map)
    {
        var voter = group.Voters.FirstOrDefault(replica => replica.Node == self);
        if (voter is not null && map.IsLost(voter)) return true;
        return group.Wanted.Any(each => each.Node == self && each.Kind == ReplicaKind.Voter && each.Id != voter?.Id)
            && (voter is not null || group.Voters.Count() < VotersToSpareOne);
    }

    /// <summary>
    /// Whether the group was just added for balancing or for a placement policy, and serves no keys yet. Readiness
    /// ignores such a group, because waiting for its first election would take healthy nodes out of their load
    /// balancers.
    /// </summary>
    private static bool IsBeingAdded(GroupDescriptor group, NodeId self, NodeView view) =>
        (view.Map!.Balancing != BalancingMode.Off || view.Map.Policies.Misplaced.Count > 0) && group.Id != GroupId.Meta
        && view.Find(group.Id) is null or { StartedEmpty: true, HasCaughtUp: false, StoppedReason: null }
        && group.Replicas.Any(replica => replica.Node == self && !replica.Joins)
        && view.Map.Ranges.All(range => range.Group != group.Id);
}
