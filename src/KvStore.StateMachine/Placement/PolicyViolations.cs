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
    /// <param name="unresponsive">The nodes that are known not to respond, which may explain a delay.</param>
    public static string? Of(ClusterMap map, KeyspaceDescriptor keyspace, Func<GroupId, NodeId?> leaderOf,
        IEnumerable<NodeId>? unresponsive = null)
    {
        if (keyspace is not { Placement: { IsNone: false } policy, Drop: null }) return null;
        if (PolicyRules.Shortage(map, policy, PolicyRules.Hosts(map)) is { } shortage) return shortage;
        var ranges = map.Ranges.Where(range => range.Keyspace == keyspace.Id).ToList();
        if (ranges.Find(range => map.Find(range.Group)!.Placement != policy) is { } misplaced)
            return $"range {misplaced.Id} is still in group {misplaced.Group}, which has another policy"
                + (keyspace.IsEtcd ? ", and keeps it while it owns leases that other keyspaces may use"
                    : DelayOf(map, misplaced, policy, unresponsive ?? []) is { } delay ? $"; {delay}" : "");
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

    /// <summary>
    /// Describes why a group cannot receive the ranges of its policy yet, or returns null. The voters are moved before
    /// the ranges, because the group then has little or no data to copy.
    /// </summary>
    public static string? OfTarget(ClusterMap map, GroupDescriptor group) =>
        group.Wanted.Count > 0 ? "is moving a replica" : OfVoters(map, group);

    /// <summary>Describes what the move of a misplaced range waits for.</summary>
    private static string? DelayOf(ClusterMap map, RangeDescriptor range, PlacementPolicy policy,
        IEnumerable<NodeId> unresponsive)
    {
        if (map.HandOffOf(range.Group) is { } running) return $"hand-off {running.Id} of that group is running";
        if (map.Policies.Misplaced.All(each => each.Id != range.Id))
            return "that group takes the policy when the ranges of other policies have left";
        var delays = map.Groups.Where(group => map.Policies.Serves(group, policy)).Select(group =>
            (group.Id, Cause: VotersOf(map, group).Intersect(unresponsive).ToList() is [var silent, ..]
                ? $"has a voter on the unresponsive node {silent}" : OfTarget(map, group))).ToList();
        if (delays.Count > 0)
            return delays.Exists(delay => delay.Cause is null) ? null
                : $"it waits for group {delays[0].Id}, which {delays[0].Cause}";
        return map.Policies.IsOutOfGroups ? "it needs a new group, but the cluster has the maximum number of groups"
            : "it waits for a group with its policy, which needs a responsive node for each voter";
    }

    private static string? OfReadReplicas(ClusterMap map, GroupDescriptor group) =>
        ReadReplicas.MissingRegions(map, group).FirstOrDefault() is { } region
            ? $"has no replica in the read region '{region}'" : null;

    private static List<NodeId> VotersOf(ClusterMap map, GroupDescriptor group) =>
        [.. group.Voters.Where(voter => !map.IsLost(voter)).Select(voter => voter.Node)];
}
