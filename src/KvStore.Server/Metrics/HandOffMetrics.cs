using System.Diagnostics.Metrics;
using KvStore.Node;

namespace KvStore.Server.Metrics;

/// <summary>The metrics of splits, moves and merges of ranges.</summary>
internal static class HandOffMetrics
{
    public static void Describe(Meter meter, KvNode node)
    {
        var counts = node.HandOffs.Counts;
        meter.CreateObservableCounter("kvstore_hand_offs_total",
            () => new[] { Of("aborted", counts.Aborted), Of("committed", counts.Committed) },
            description: "Splits, moves and merges of ranges that this node has driven to their end, by outcome "
                + "(`committed` or `aborted`). Investigate if aborts keep increasing; the log gives the reasons.");
        meter.CreateObservableCounter("kvstore_hand_off_copied_bytes_total", () => counts.BytesCopied,
            description: "Bytes of records that this node has copied to other groups for splits and moves.");
        meter.CreateObservableGauge("kvstore_hand_offs_running", () => (long)(node.Map?.HandOffs.Count ?? 0),
            description: "Splits, moves and merges that are running in the cluster.");

        static Measurement<long> Of(string outcome, long count) =>
            new(count, new KeyValuePair<string, object?>("outcome", outcome));
    }

    public static LatencyHistogramFamily Pauses(KvNode node) => new("kvstore_hand_off_pause_seconds",
        "Time for which a split, move or merge paused the calls to its range. Investigate if it often exceeds 0.1 s.",
        () => [new MetricSeries([], 0, node.HandOffs.Counts.Pauses)]);
}
