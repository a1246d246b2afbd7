using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds the groups and keyspaces that do not serve requests.</summary>
internal static class GroupProblems
{
    public static IEnumerable<Problem> Find(ClusterReport cluster)
    {
        var withoutQuorum = cluster.Map.Groups.Where(group => !cluster.HasQuorum(group)).ToList();
        var leaderless =
            cluster.Map.Groups.Where(group => cluster.HasQuorum(group) && cluster.LeaderOf(group) is null).ToList();
        if (withoutQuorum.Count > 0)
            yield return new(ProblemKind.NoQuorum, $"{Subject(withoutQuorum)} no quorum that can be reached from here.")
            {
                IsCritical = true,
                Evidence = "Voters are stopped or do not respond on "
                    + $"{Named("node", withoutQuorum.SelectMany(cluster.MissingVoters).Distinct().Order())}.",
                Effect = EffectOf(cluster, withoutQuorum),
                Remedy = "Check from another machine, and start the nodes that are down. Only if they are lost for "
                    + "good, run `kvctl cluster recover`.",
                Command = "kvctl group list",
            };
        if (leaderless.Count > 0)
            yield return new(ProblemKind.NoLeader, $"{Subject(leaderless)} no leader.")
            {
                IsCritical = true,
                Evidence = "A majority of the voters runs, but none of them leads.",
                Effect = EffectOf(cluster, leaderless),
                Remedy = "An election takes a few seconds. If this lasts, check the network between the nodes.",
                Command = "kvctl events --kind election,network",
            };
        if (withoutQuorum.Count + leaderless.Count > 0) yield break;

        // A node that is cut off reports every keyspace, so a keyspace counts only if all nodes agree.
        var unavailable = cluster.Series("keyspace_unavailable").GroupBy(gauge => gauge.Labels["keyspace"])
            .Where(keyspace => keyspace.All(gauge => gauge.Value > 0)).Select(keyspace => keyspace.Key).ToList();
        if (unavailable.Count > 0)
            yield return new(ProblemKind.KeyspaceUnavailable,
                $"Keys of the {Named("keyspace", unavailable)} are unavailable.")
            {
                IsCritical = true,
                Evidence = "No responding node reaches a quorum of all the groups that hold these keys.",
                Effect = "Writes and linearizable reads of these keys fail.",
                Remedy = "The list of keyspaces gives the cause and the remedy.",
                Command = "kvctl keyspace list",
            };
    }

    private static string Subject(List<GroupDescriptor> groups) =>
        Capitalized(Named("group", groups.Select(group => group.GroupId))) + (groups.Count == 1 ? " has" : " have");

    private static string EffectOf(ClusterReport cluster, List<GroupDescriptor> groups) =>
        cluster.Map.Ranges.Where(range => groups.Exists(group => group.GroupId == range.Group))
            .Select(range => range.Keyspace).Distinct().ToList() is [_, ..] keyspaces
            ? $"Writes and linearizable reads fail for keys of the {Named("keyspace", keyspaces)}."
            : groups.Exists(group => group.GroupId == 0) ? "Nodes, keyspaces and users cannot be changed."
            : "Writes to these groups fail.";
}
