using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>
/// The diagnosis, which <c>kvctl doctor</c>, <c>kvctl cluster status</c>, the console and the metric
/// <c>kvstore_problem</c> share. It is a pure function of the nodes' reports.
/// </summary>
/// <remarks>
/// A wrong cause is worse than none. A rule therefore stays silent if another problem could also produce its evidence,
/// and a symptom is added to the evidence of its cause instead of being listed as a problem of its own.
/// </remarks>
internal static class ClusterProblems
{
    /// <summary>Returns the problems, with the critical ones first.</summary>
    public static List<Problem> Find(ClusterReport cluster)
    {
        if (!cluster.Reporting.Any()) return [NoResponse(cluster)];
        List<Problem> problems =
        [
            .. GroupProblems.Find(cluster),
            .. cluster.Nodes.Select(node => PresenceProblems.Find(cluster, node)).OfType<Problem>(),
            .. LinkProblems.Find(cluster),
            .. cluster.Reporting.SelectMany(node => SpeedProblems.Find(cluster, node)),
        ];
        // Each problem so far makes transactions hold their locks for longer.
        var isImpaired = problems.Count > 0;
        problems.AddRange(cluster.Reporting.SelectMany(NodeProblems.Find));
        foreach (var node in cluster.Reporting.Where(node => !node.Status!.Ready))
            AddNotReady(problems, node, cluster.Map);
        problems.AddRange(LoadProblems.FindOverload(cluster) is { } overload ? [overload] : []);
        problems.AddRange(LoadProblems.FindBusyKey(cluster) is { } busy ? [busy]
            : !isImpaired && LoadProblems.FindContendedKey(cluster) is { } contended ? [contended] : []);
        problems.AddRange(LockProblems.Find(cluster));
        problems.AddRange(ClientPortProblems.Find(cluster));
        problems.AddRange(LoadProblems.FindStuckTransactions(cluster));
        problems.AddRange([.. ConfigurationProblems.Find(cluster), .. BackupProblems.Find(cluster)]);
        problems.AddRange([.. KeyspaceProblems.Find(cluster), .. cluster.Reporting.SelectMany(UpkeepProblems.Find)]);
        SetupProblems.ReplaceSymptoms(cluster, problems);
        problems.AddRange([.. EndpointProblems.Find(cluster, problems)]);
        problems.AddRange(RefusalProblems.Find(cluster, problems));
        problems.AddRange(UnexplainedSymptoms.Find(cluster, problems));
        return [.. problems.OrderByDescending(problem => problem.IsCritical)];
    }

    private static Problem NoResponse(ClusterReport cluster) => new(ProblemKind.NoResponse, "No node responds.")
    {
        IsCritical = true,
        Evidence = string.Join(' ',
            from node in cluster.Nodes
            group node.Node.ClientAddress by node.Failure?.Detail.TrimEnd('.') into addresses
            let each = addresses.Count() > 1 ? "each of " : ""
            select $"The request to {each}{List(addresses)} failed, because {addresses.Key}."),
        Effect = "The state of the cluster is unknown.",
        Remedy = "Check the endpoints and the network of this machine, and whether the nodes run.",
        Command = cluster.Nodes.All(node => node.Failure is { IsRefused: true })
            ? "kvctl doctor --endpoints HOST:PORT" : "kvctl doctor --timeout 60s",
    };

    private static void AddNotReady(List<Problem> problems, NodeReport node, ClusterMap map)
    {
        var reason = node.Status!.NotReadyReason;

        // A learner of a data group does not affect readiness.
        var lacksLeader = map.Groups
            .Where(group => group.GroupId == 0 || group.Replicas.Any(each => each.NodeId == node.Id && !each.Learner))
            .Any(group => node.Replica(group.GroupId) is { LeaderNode: 0, StoppedReason: "" });

        var cause = problems.FindIndex(problem => problem.Kind switch
        {
            ProblemKind.NoQuorum or ProblemKind.NoLeader => lacksLeader,
            ProblemKind.CutLink or ProblemKind.OneWayLink or ProblemKind.HangingDisk or ProblemKind.DiskFull
                or ProblemKind.MemoryFull or ProblemKind.ReplicaStopped => problem.Nodes.Contains(node.Id),
            _ => false,
        });
        if (cause >= 0)
            problems[cause] = problems[cause] with
            {
                Evidence = $"{problems[cause].Evidence} Node {node.Id} is not ready ({reason}).",
            };
        else
            problems.Add(new(ProblemKind.NotReady, $"Node {node.Id} is not ready.")
            {
                Nodes = [node.Id],
                Evidence = $"It started {Microseconds(node.Status.UptimeMs * 1000)} ago, and reports: {reason}.",
                Effect = "Load balancers send it no requests, and no other node should be stopped.",
                Remedy = "A node catches up by itself after a restart. If this lasts, check its events and its log.",
                Command = $"kvctl events --node {node.Id}",
            });
    }
}
