using System.Diagnostics.Metrics;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Balancing;
using KvStore.Node.Measures;
using KvStore.Server.Ranges;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Metrics;

/// <summary>The metrics of automatic balancing. Only the leader of the meta group has the planner's results.</summary>
internal static class BalancingMetrics
{
    public static void Describe(Meter meter, KvNode node)
    {
        meter.CreateObservableGauge("kvstore_balancing_on", () => node.Map?.Balancing == BalancingMode.On ? 1L : 0L,
            description: "1 if automatic balancing is on, and 0 if it is paused or has never been enabled.");
        meter.CreateObservableGauge("kvstore_balancing_stuck",
            () => node.Balancer.Latest?.Plan.State == BalanceState.Stuck ? 1L : 0L,
            description: "1 on the leader of the meta group if a group is too large or too busy and no permitted move "
                + "helps. Investigate if it stays 1; `kvctl range list` gives the cause.");
        meter.CreateObservableGauge("kvstore_large_prefix_bytes",
            () => node.Balancer.Latest is { } report ? LargePrefixes(report) : [],
            description: "Estimated size of each prefix that is too large to be balanced, by keyspace and prefix, on "
                + "the leader of the meta group. Investigate if it exists; the label `command` shows what to run.");
    }

    private static IEnumerable<Measurement<long>> LargePrefixes(BalanceReport report) =>
        from range in report.Map.Ranges
        from advice in report.Advice[range.Id]
        where advice.Kind == RangeAdviceKind.LargePrefix
        let keyspace = report.Map.Find(range.Keyspace)!
        let keys = ByteString.CopyFrom(advice.Prefix.Span)
        let prefix = new KeyLabel(AdviceMessages.TextOf(keys.Span), keyspace.Name, keys)
        let command = new KeyLabel(AdviceMessages.SpreadCommand(keys.Span, keyspace), keyspace.Name, keys)
        select new Measurement<long>(advice.Bytes, new("keyspace", keyspace.Name), new("prefix", prefix),
            new("command", command with { Substitute = "kvctl range list" }));
}
