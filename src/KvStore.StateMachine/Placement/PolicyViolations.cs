using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>Compares the layout in a cluster map with the placement policies. Pure functions.</summary>
internal static class PolicyViolations
{
    /// <summary>Describes the first way in which the keyspace's policy is not met, or returns null.</summary>
    /// <param name="map">The cluster map.</param>
    /// <param name="keyspace">A keyspace of the map.</param>
    /// <param name="leaderOf">Returns a group's leader, none if the group has no leader, or null to skip the leader
    /// check.</param>
    public static string? Of(ClusterMap map, KeyspaceDescriptor keyspace, Func<GroupId, NodeId?> leaderOf)
    {
        if (keyspace is not { Placement: { IsNone: false } policy, Drop: null }) return null;
        if (PolicyRules.Shortage(map, policy, PolicyRules.Hosts(map)) is { } shortage) return shortage;
        var ranges = map.Ranges.Where(range => range.Keyspace == keyspace.Id).ToList();
        if (ranges.Find(range => map.Find(range.Group)!.Placement != policy) is { } misplaced)
            return $"range {misplaced.Id} is still in group {misplaced.Group}, which has another policy"
                + (keyspace.IsEtcd ? ", and keeps it while it owns leases that other keyspaces may use" : "");
        var groups = ranges.Select(range => range.Group).Distinct().Select(id => map.Find(id)!).ToList();
        foreach (var group in groups)
            if ((OfVoters(map, group) ?? OfReadReplicas(map, group)) is { } problem)
                return $"group {group.Id} {problem}";
        if (VoterLayout.Of(map, policy).WeaknessOf(VotersOf(map, map.Find(GroupId.Meta)!)) is { } weakness)
            return $"the meta group {weakness}";
        if (policy.LeaderRegions is not [var preferred, ..]) return null;
        foreach (var group in groups)
            if (leaderOf(group.Id) is { } leader && map.Find(leader)?.Region != preferred)
                return leader == NodeId.None ? $"group {group.Id} has no known leader"
                    : $"group {group.Id} is led by node {leader}, outside the region '{preferred}'";
        return null;
    }

    /// <summary>Describes how a data group's voters differ from its policy, or returns null.</summary>
    public static string? OfVoters(ClusterMap map, GroupDescriptor group)
    {
        var (layout, voters) = (VoterLayout.Of(map, group.Placement), VotersOf(map, group));
        return voters.Count > layout.Count || voters.Count < Math.Min(layout.Count, PolicyRules.Hosts(map).Count)
            ? $"has {voters.Count} voters instead of {layout.Count}" : layout.BreachOf(voters);
    }

    private static string? OfReadReplicas(ClusterMap map, GroupDescriptor group) =>
        ReadReplicas.MissingRegions(map, group).FirstOrDefault() is { } region
            ? $"has no replica in the read region '{region}'" : null;

    private static List<NodeId> VotersOf(ClusterMap map, GroupDescriptor group) =>
        [.. group.Voters.Where(voter => !map.IsLost(voter)).Select(voter => voter.Node)];
}
