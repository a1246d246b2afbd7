using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>Decides whether a placement policy is valid, and whether the nodes can meet it. Pure functions.</summary>
internal static class PolicyRules
{
    public const int ReplicasMax = 5, ReplicasToSurvive = 3;

    /// <summary>Returns why the policy is invalid regardless of the cluster's nodes, or null.</summary>
    public static string? FormatProblem(PlacementPolicy policy)
    {
        if (!Enum.IsDefined(policy.Survive)) return $"{(int)policy.Survive} is not a survival goal";
        if (policy.Replicas is < 0 or > ReplicasMax)
            return $"a keyspace can have 1 to {ReplicasMax} voting replicas, not {policy.Replicas}";
        foreach (var regions in new[] { policy.LeaderRegions, policy.ReadRegions })
        {
            if (regions.FirstOrDefault(region => !RegionNames.IsValid(region)) is { } invalid)
                return $"'{invalid}' is not a valid region name, which has {RegionNames.Allowed}";
            if (regions.GroupBy(region => region).FirstOrDefault(same => same.Count() > 1) is { } repeated)
                return $"the region '{repeated.Key}' is listed twice";
        }
        if (policy is { Survive: not SurvivalGoal.None, Replicas: > 0 and < ReplicasToSurvive })
            return $"surviving the loss of a {VoterLayout.NameOf(policy.Survive)} requires at least "
                + $"{ReplicasToSurvive} replicas";
        return policy is { Survive: SurvivalGoal.Zone, LeaderRegions.Count: > 1 }
            ? "the survival goal 'zone' keeps all voters in one region, so it allows only one leader region" : null;
    }

    /// <summary>Why the change must not be proposed because of a placement policy, or null.</summary>
    public static string? Refusal(ClusterMap map, ChangeClusterMap change) =>
        change.PlaceKeyspace is { } place
            ? Refusal(map, new KeyspaceId(place.Id), PlacementPolicy.FromRecord(place.Placement))
        : change.SetNodeState is { State: not (uint)NodeState.Active } drain
            ? DrainRefusal(map, new NodeId(drain.NodeId)) : null;

    /// <summary>The nodes that may hold replicas, whether or not they respond now.</summary>
    public static List<NodeDescriptor> Hosts(ClusterMap map) => [.. map.Nodes.Where(GroupChanges.CanHost)];

    /// <summary>Why no layout on these nodes meets the policy, or null.</summary>
    public static string? Shortage(ClusterMap map, PlacementPolicy policy, List<NodeDescriptor> hosts)
    {
        var regions = hosts.Select(node => node.Region).Where(region => region != "").Distinct().ToList();
        if (policy.LeaderRegions.Concat(policy.ReadRegions).Except(regions).FirstOrDefault() is { } unknown)
            return $"no active node is in the region '{unknown}' "
                + (regions.Count == 0 ? "(no node has the setting Region)" : $"(found: {string.Join(", ", regions)})");
        var (layout, ids) = (VoterLayout.Of(map, policy), hosts.ConvertAll(node => node.Id));
        if (policy.LeaderRegions.Count > layout.Count)
            return $"each of the {policy.LeaderRegions.Count} leader regions needs a voter, but the number of replicas "
                + $"is {layout.Count}";
        if (policy.Survive == SurvivalGoal.None)
            return policy.Replicas > ids.Count
                ? $"{policy.Replicas} replicas need as many active nodes (found: {ids.Count})" : null;
        if (ids.Count >= layout.Count && layout.BreachOf(layout.Choose(ids)) is null) return null;
        var domain = VoterLayout.NameOf(policy.Survive);
        var found = string.Join(", ",
            ids.Where(layout.Allows).GroupBy(layout.DomainOf).Select(nodes => $"{nodes.Count()} in {nodes.Key}"));
        return $"surviving the loss of a {domain} needs {layout.Count} active nodes"
            + $"{(layout.Home is { } home ? $" in the region '{home}'" : "")} with at most {layout.Tolerated} per "
            + $"{domain} (found: {(found == "" ? $"none with a {domain}" : found)})";
    }

    private static string? Refusal(ClusterMap map, KeyspaceId id, PlacementPolicy policy)
    {
        if (policy.IsNone || map.Find(id) is not { } keyspace || keyspace.Placement == policy) return null;
        if (FormatProblem(policy) is { } invalid) return invalid;
        if (Shortage(map, policy, Hosts(map)) is { } shortage)
            return $"the nodes cannot meet this policy: {shortage}. Add nodes or choose another policy";
        if (PinnedNeighbours(map, id).FirstOrDefault(other => !other.Placement.IsNone && other.Placement != policy)
            is { } neighbour)
            return $"the keyspaces '{keyspace.Name}' and '{neighbour.Name}' cannot leave their common group, so they "
                + $"cannot have different policies. Remove the policy of '{neighbour.Name}' first";
        var placed = PolicyChanges.PlaceKeyspace(map, new() { Id = id.Value, Placement = policy.ToRecord() }).Map;
        if (placed is not null && LockRefusal(placed, keyspace, policy) is { } weakLocks) return weakLocks;
        return placed?.Policies.IsOutOfGroups == true
            ? $"the policy needs a group of its own, but the cluster has the maximum of {GroupChanges.DataGroupsMax} "
                + "data groups. Use the policy of another keyspace, or move all ranges out of one group"
            : null;
    }

    /// <summary>Why the new policy would leave the locks less durable than keys that depend on them, or null.</summary>
    private static string? LockRefusal(ClusterMap placed, KeyspaceDescriptor keyspace, PlacementPolicy policy)
    {
        var system = PinnedNeighbours(placed, keyspace.Id).FirstOrDefault(other => other.Id == KeyspaceId.System);
        if (system is { Placement.IsNone: true } && placed.VotersOf(policy) < placed.VotersOf(PlacementPolicy.None))
            return $"the keyspace '{keyspace.Name}' shares its group with 'system', so the locks and leases of all "
                + "keyspaces would lose replicas too. If that is intended, give 'system' this policy first";
        var goal = system is not null || keyspace.Id == KeyspaceId.System
            ? LeaseDurabilityRules.StrongestGoal(placed) : policy.Survive;
        return placed.Policies.OfLocks is { IsNone: false } locks && LeaseDurabilityRules.GoalOf(placed, locks) < goal
            ? $"a keyspace would survive the loss of a {VoterLayout.NameOf(goal)}, but its locks and leases would not, "
                + "because they follow the policy of 'system'. Give 'system' at least that survival goal"
            : null;
    }

    private static IEnumerable<KeyspaceDescriptor> PinnedNeighbours(ClusterMap map, KeyspaceId id) =>
        from own in map.Ranges
        where own.Keyspace == id && HandOffRules.IsPinned(map, own)
        from other in map.Ranges
        where other.Group == own.Group && other.Keyspace != id && HandOffRules.IsPinned(map, other)
        let keyspace = map.Find(other.Keyspace)!
        where keyspace.Drop is null
        select keyspace;

    /// <summary>
    /// Returns why draining the node would make a placement policy impossible to meet, or null. A policy that is
    /// already impossible to meet does not prevent a drain.
    /// </summary>
    private static string? DrainRefusal(ClusterMap map, NodeId id)
    {
        var hosts = Hosts(map);
        var others = hosts.FindAll(node => node.Id != id);
        foreach (var keyspace in map.Keyspaces.Where(keyspace => keyspace is { Placement.IsNone: false, Drop: null }))
            if (Shortage(map, keyspace.Placement, others) is { } shortage
                && Shortage(map, keyspace.Placement, hosts) is null)
                return $"the placement policy of the keyspace '{keyspace.Name}' depends on node {id}. Without it, "
                    + $"{shortage}. Add a node or change the policy first";
        return null;
    }
}
