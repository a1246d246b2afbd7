using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds overloads, stuck locks and hot keys. The busiest key of a quiet cluster is no problem.</summary>
internal static class LoadProblems
{
    private const double OperationsMin = 5000, ShareMin = 0.5;

    /// <summary>Both limits apply, so that a single long wait for a forgotten lock does not count.</summary>
    private const double WaitsMin = 10, WaitingCallersMin = 2;

    private const double StuckSeconds = 30;

    /// <summary>A lagging replica overstates the age of a lock, so the lowest reported age is used.</summary>
    public static IEnumerable<Problem> FindStuckTransactions(ClusterReport cluster) =>
        from gauge in cluster.Series("transaction_oldest_prepared_seconds")
        group gauge.Value by gauge.Labels["group"] into ages
        where ages.Min() > StuckSeconds
        select new Problem(ProblemKind.TransactionStuck, $"A transaction keeps keys of group {ages.Key} locked.")
        {
            IsCritical = true, Evidence = $"It has held its locks for {Seconds(ages.Min())}.",
            Effect = "Calls on these keys fail.",
            Remedy = "Restore the quorum and the network of its coordinator group, which the leader's log names.",
            Command = "kvctl slow",
        };

    public static Problem? FindOverload(ClusterReport cluster)
    {
        var nodes = cluster.Reporting.Where(node => node.Max("overload_seconds") > 0).ToList();
        if (nodes.Count == 0) return null;

        var names = Capitalized(Named("node", nodes.Select(node => node.Id)));
        var seconds = nodes.Max(node => node.Max("overload_seconds")) ?? 0;
        var waiting = nodes.Sum(node => node.Max("admission_waiting_calls")) ?? 0;
        return new(ProblemKind.Overloaded, $"{names} {(nodes.Count == 1 ? "is" : "are")} overloaded.")
        {
            Nodes = [.. nodes.Select(node => node.Id)],
            Evidence = $"Calls were delayed or refused in {Number(seconds)} of the last 10 seconds, and "
                + $"{Number(waiting)} are waiting now.{LargestSourceOf(nodes)}",
            Effect = "The busiest clients wait or get RESOURCE_EXHAUSTED. Leases and locks are not affected.",
            Remedy = "Slow that client down, set `ShareOperationsPerSecond`, or add CPUs or nodes.",
            Command = "kvctl top --once",
        };
    }

    public static Problem? FindBusyKey(ClusterReport cluster)
    {
        var total = cluster.Nodes.Sum(node => node.Load?.Total?.Operations ?? 0);
        return Greatest(cluster, load => load.Keys, rates => rates.Operations) is var (node, row)
            && row.Rates.Operations >= Math.Max(OperationsMin, ShareMin * total)
            ? new(ProblemKind.HotKey, SummaryOf(row.Key))
            {
                Nodes = [node],
                Evidence = $"It receives {Number(row.Rates.Operations)} of the cluster's {Number(total)} operations "
                    + $"per second, on node {node}.",
                Effect = "One group serves all these operations, so more nodes do not help.",
                Remedy = "Watch the key instead of polling it, or spread its writes over several keys.",
                Command = "kvctl top --once",
            }
            : null;
    }

    public static Problem? FindContendedKey(ClusterReport cluster) =>
        Greatest(cluster, load => load.ContendedKeys, rates => rates.LockWaitSeconds) is var (node, row)
        && row.Rates is { LockWaits: >= WaitsMin, LockWaitSeconds: >= WaitingCallersMin }
            ? new(ProblemKind.HotKey, SummaryOf(row.Key))
            {
                Nodes = [node],
                Evidence = $"{Number(row.Rates.LockWaits)} calls per second wait for its lock on node {node}, for "
                    + $"{Seconds(row.Rates.LockWaitSeconds / row.Rates.LockWaits)} on average.",
                Effect = "Transactions on the key commit one at a time, so more callers only wait longer.",
                Remedy = "Use an atomic update, or shorten the transactions (docs/guide/contention.md).",
                Command = "kvctl top --once --sort lock-wait",
            }
            : null;

    /// <summary>Returns a sentence, or nothing if the overload has ended between the readings of two gauges.</summary>
    private static string LargestSourceOf(List<NodeReport> nodes)
    {
        var largest =
            from node in nodes
            from gauge in node.Series("overload_source_ratio")
            orderby gauge.Value descending
            let user = gauge.Labels["user"] is { Length: > 0 } name ? $"the user {name}" : "a client"
            let address = gauge.Labels["client"] is { Length: > 0 } client ? client : "an unknown address"
            select $" The largest source is {user} at {address}, with {Number(100 * gauge.Value)}% of that work on "
                + $"node {node.Id}.";
        return largest.FirstOrDefault("");
    }

    private static (ulong Node, KeyRates Row)? Greatest(ClusterReport cluster,
        Func<TopResponse, IEnumerable<KeyRates>> rowsOf, Func<CallRates, double> measure) =>
        (from node in cluster.Nodes
         where node.Load is not null
         from row in rowsOf(node.Load!)
         orderby measure(row.Rates) descending
         select ((ulong, KeyRates)?)(node.Id, row)).FirstOrDefault();

    private static string SummaryOf(ReportedKey key) =>
        (key.Hidden ? "A key" : $"The key {SlowCallExplanation.KeyOf(key)}")
        + $" in the keyspace {key.Keyspace} is hot.";
}
