using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Replicas;

/// <summary>Determines whether a node is ready to serve requests, and describes the reason if it is not.</summary>
internal static class Readiness
{
    /// <summary>A replica proves its freshness once per <see cref="NodeOptions.RecoveryPointInterval"/>.</summary>
    private static readonly TimeSpan LagMax = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Whether a replica serves reads and has recently applied everything that was committed. After a restart this is
    /// false until the replica has caught up.
    /// </summary>
    public static bool IsCurrent(GroupReplica replica, MonotonicTime now) =>
        replica is { StoppedReason: null, Corruption: null, Receiving: null, HasCaughtUp: true }
        && replica.Machine is { Reconciliation.BlocksRequests: false } && now - replica.FreshSince <= LagMax;

    /// <summary>
    /// Returns the reason why the node is not ready, or null if it is. A ready node has the map, and all its replicas
    /// are running, know a leader, have caught up since the start, and have the ranges that the map assigns to their
    /// groups. A rolling restart that waits for each node to be ready therefore always leaves two of three replicas up
    /// to date. Read replicas do not count, because the loss of their group's region must not take a node with other
    /// keyspaces out of its load balancer.
    /// </summary>
    public static string? Reason(NodeId self, NodeView view)
    {
        if (view.Map is not { } map) return "there is no cluster map yet";
        foreach (var group in map.Groups)
        {
            if (group.Replicas.All(replica => replica.Node != self || replica.IsReadReplica)
                || IsBeingAdded(group, self, view)) continue;
            if (view.Find(group.Id) is not { } local) return $"the replica of group {group.Id} is being created";
            if (local.StoppedReason is { } stopped) return $"the replica of group {group.Id} has stopped: {stopped}";
            if (local.View.Leader == NodeId.None) return $"group {group.Id} has no leader";
            if (local.Machine is not { } machine) return $"the replica of group {group.Id} is switching to a snapshot";
            if (!local.HasCaughtUp && local.Receiving is { } progress)
                return $"the replica of group {group.Id} is receiving a snapshot: {progress}";
            if (!local.HasCaughtUp) return $"the replica of group {group.Id} is catching up";
            if (machine.Reconciliation.BlocksRequests) return $"group {group.Id} is verifying leases after a recovery";
            if (map.Ranges.FirstOrDefault(
                range => range.Group == group.Id && machine.Owned.Find(range.Id) is null) is { } missing)
                return $"group {group.Id} does not hold range {missing.Id} yet";
        }
        return null;
    }

    /// <summary>
    /// A group that was just added for balancing or for a placement policy serves no keys. Waiting for its first
    /// election would take healthy nodes out of their load balancers.
    /// </summary>
    private static bool IsBeingAdded(GroupDescriptor group, NodeId self, NodeView view) =>
        (view.Map!.Balancing != BalancingMode.Off || view.Map.Policies.Misplaced.Count > 0) && group.Id != GroupId.Meta
        && view.Find(group.Id) is null or { StartedEmpty: true, HasCaughtUp: false, StoppedReason: null }
        && group.Replicas.Any(replica => replica.Node == self && !replica.Joins)
        && view.Map.Ranges.All(range => range.Group != group.Id);
}
