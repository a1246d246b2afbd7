using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds the states of keyspaces and indexes that refuse calls or prevent balancing.</summary>
/// <remarks>No text names a prefix, because the caller may lack the permission to read it.</remarks>
internal static class KeyspaceProblems
{
    /// <summary>
    /// The shares of a quota from which it counts as full. The lower one applies once the quota has refused a write. A
    /// single write that is larger than the rest says little about the keyspace.
    /// </summary>
    private const double FullShare = 0.99, RefusingShare = 0.5;

    public static IEnumerable<Problem> Find(ClusterReport cluster) =>
        [.. Quotas(cluster), .. ReadOnly(cluster), .. FailedIndexes(cluster), .. LargePrefixes(cluster)];

    private static IEnumerable<Problem> Quotas(ClusterReport cluster) =>
        from keyspace in cluster.Map.Keyspaces
        where keyspace is { QuotaBytes: > 0, Dropping: false }
        let used = cluster.Series("keyspace_bytes").Where(gauge => gauge.Labels["keyspace"] == keyspace.Name)
            .Sum(gauge => gauge.Value)
        let hasRefused = cluster.Nodes.Any(node => node.Examination?.FullKeyspaces.Contains(keyspace.Name) == true)
        where used >= keyspace.QuotaBytes * (hasRefused ? RefusingShare : FullShare)
        select new Problem(ProblemKind.QuotaFull, $"The quota of the keyspace {keyspace.Name} is full.")
        {
            IsCritical = true,
            Evidence = $"It holds {Size(used)} of {Size(keyspace.QuotaBytes)}"
                + (hasRefused ? ", and has refused a write that still would not fit." : "."),
            Effect = "Writes that do not fit fail with QUOTA_EXCEEDED. Reads and deletes still work.",
            Remedy = "Delete keys, or raise the quota.",
            Command = $"kvctl keyspace quota {keyspace.Name} SIZE",
        };

    private static IEnumerable<Problem> ReadOnly(ClusterReport cluster)
    {
        if (cluster.Map.Role is { Kind: ClusterRoleKind.Primary, RestoreLock.Length: > 0 })
            yield return new(ProblemKind.ClusterReadOnly, "The cluster is closed to writes.")
            {
                Evidence = "A restore of the whole cluster is unfinished.",
                Effect = "All writes fail, and reads may miss keys.",
                Remedy = "If the restore has stopped, run it again, or abandon it with `kvctl standby reopen`.",
                Command = "kvctl standby status",
            };

        if (cluster.Map.Role is not { Kind: ClusterRoleKind.ReadOnly } role) yield break;
        yield return new(ProblemKind.ClusterReadOnly, "The cluster is closed to writes.")
        {
            Evidence = role.SuccessorClusterId.Length > 0
                ? $"It was closed in favour of cluster {ShortId(role.SuccessorClusterId)}."
                : "A switchover or `kvctl standby close` has closed it.",
            Effect = "All writes fail.",
            Remedy = "Point the applications at the promoted standby, or finish the switchover.",
            Command = "kvctl standby status",
        };
    }

    private static IEnumerable<Problem> FailedIndexes(ClusterReport cluster) =>
        from gauge in cluster.Series("index_failed")
        where gauge.Value > 0
        group gauge.Labels["index"] by gauge.Labels["keyspace"] into indexes
        select new Problem(ProblemKind.IndexFailed, $"The build of an index in the keyspace {indexes.Key} has failed.")
        {
            Evidence = $"The build of {List(indexes.Distinct())} has stopped at a duplicate or invalid record.",
            Effect = "Queries of the index fail.",
            Remedy = "Correct the record that the list of indexes names, and repeat `kvctl index create`.",
            Command = $"kvctl index list --keyspace {indexes.Key}",
        };

    private static IEnumerable<Problem> LargePrefixes(ClusterReport cluster) =>
        from gauge in cluster.Series("large_prefix_bytes")
        where gauge.Value > 0
        group gauge.Value by gauge.Labels["keyspace"] into sizes
        select new Problem(ProblemKind.PrefixTooLarge, $"A prefix in the keyspace {sizes.Key} is too large to balance.")
        {
            Evidence = $"It holds about {Size(sizes.Max())} in one range.",
            Effect = "One group serves the whole prefix, so more nodes do not help.",
            Remedy = "The list of ranges names the prefix. Spreading it cannot be undone (docs/guide/sharding.md).",
            Command = "kvctl range list",
        };
}
