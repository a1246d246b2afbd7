using System.Diagnostics.Metrics;
using System.Text.Json;
using KvStore.Node.Health;

namespace KvStore.Server.Metrics;

/// <summary>The metrics of the node's verdict on its own health.</summary>
internal static class SicknessMetrics
{
    private static readonly Ailment[] Causes = [Ailment.SlowDisk, Ailment.Starved, Ailment.SlowLinks];

    public static void Describe(Meter meter, NodeHealth health)
    {
        meter.CreateObservableGauge("kvstore_node_sick",
            () => Causes.Select(cause => new Measurement<long>(health.Status.Ailment == cause ? 1 : 0,
                new KeyValuePair<string, object?>("cause", JsonNamingPolicy.SnakeCaseLower.ConvertName($"{cause}")))),
            description: "1 while the node gives up its leaderships because it is much slower than its peers, by "
                + "cause. Investigate if it is 1.");
        meter.CreateObservableCounter("kvstore_leader_evictions_total", () => health.Evictions,
            description: "Leadership transfers that the node has begun because it is sick, or after "
                + "`kvctl node evict-leaders`.");
    }
}
