using KvStore.Client.Internal.Transport;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Chooses between a node's advertised address and, when that address is unreachable, one of the endpoints that the
/// application gave: a forwarded port or a load balancer. Thread-safe.
/// </summary>
internal sealed class NodeRouteSelector(ConnectionTable connections, TopologySource topology)
{
    /// <param name="group">The group that has to answer.</param>
    /// <param name="node">The wanted node, or 0 if the leader is not known.</param>
    /// <param name="attempt">Later attempts use other endpoints.</param>
    /// <param name="failed">A node that has just failed the call, and therefore counts as a failing endpoint.</param>
    /// <returns>Null if a newer cluster map is needed first.</returns>
    public NodeRoute? To(GroupRoute group, ulong node, int attempt, NodeConnection? failed = null)
    {
        if (connections.Only is { } only) return new NodeRoute(only, IsForwarded: true);
        // The leader is unknown. If a replica is directly reachable, wait for a map that names the leader. Otherwise go
        // through an endpoint, whose node may not know the leader either but can forward to the replicas.
        if (node == 0) return HasReachableReplica(group) ? null : ThroughEndpoint(attempt, direct: null);
        var direct = Direct(node);
        if (direct is { Reachability.IsUnreachable: false }) return new NodeRoute(direct, IsForwarded: false);
        if (direct is not null) topology.Probe(direct);
        return ThroughEndpoint(attempt, direct, failed)
            ?? (direct is { Reachability.IsOtherCluster: false } ? new NodeRoute(direct, IsForwarded: false) : null);
    }

    private NodeConnection? Direct(ulong node) =>
        topology.AddressOf(node) is { } address ? connections.To(address) : null;

    private bool HasReachableReplica(GroupRoute group)
    {
        foreach (var replica in group.Replicas)
            if (Direct(replica) is { Reachability.IsUnreachable: false }) return true;
        return group.Replicas.IsEmpty;
    }

    private NodeRoute? ThroughEndpoint(int attempt, NodeConnection? direct, NodeConnection? failed = null)
    {
        var answered = topology.Endpoints.Select(connections.To)
            .Where(endpoint => endpoint != direct
                && endpoint.Reachability is { HasAnswered: true, IsOtherCluster: false }).ToList();
        var usable = answered.FindAll(endpoint => !endpoint.Reachability.IsFailing && endpoint != failed);
        // If all endpoints are failing and the node's own address has never answered, use the endpoints anyway, because
        // they have at least worked before.
        if (usable.Count == 0 && direct is not { Reachability.HasAnswered: true }) usable = answered;
        var best = usable.GroupBy(endpoint => endpoint.Reachability.Avoidance).MinBy(equal => equal.Key)?.ToList();
        return best is null ? null : new NodeRoute(best[attempt % best.Count], IsForwarded: true);
    }
}
