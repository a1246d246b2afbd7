using System.Diagnostics.Metrics;
using KvStore.Node;
using KvStore.Node.Scrubbing;

namespace KvStore.Server.Metrics;

/// <summary>The metrics of the background verification of stored data.</summary>
internal static class ScrubMetrics
{
    public static void Describe(Meter meter, Scrubber scrubber, KvNode node)
    {
        meter.CreateObservableGauge("kvstore_scrub_age_seconds",
            () => Math.Max(0, Ambient.Time.GetUtcNow().ToUnixTimeSeconds() - scrubber.Status.Progress.Completed),
            description: "Time since all stored data was last verified. Investigate if it exceeds twice the interval.");
        meter.CreateObservableGauge("kvstore_scrub_interval_seconds",
            () => (long)scrubber.Options.Interval.TotalSeconds, description: "The value of `ScrubIntervalSeconds`.");
        meter.CreateObservableCounter("kvstore_scrub_bytes_total", () => scrubber.Status.BytesTotal,
            description: "Stored data that the scrubber has verified.");
        meter.CreateObservableCounter("kvstore_scrub_corruptions_total", () => scrubber.Status.FindingsTotal,
            description: "Corrupt files that the scrubber has found. Investigate if it increases.");
        meter.CreateObservableGauge("kvstore_scrub_unrepaired",
            // Also count replicas that report corruption, because a read may find a corrupt record before the scrubber
            // does.
            () => (long)Math.Max(scrubber.Status.Unrepaired, node.Status().Replicas.Count(r => r.Corruption != null)),
            description: "Corrupt files that have not been repaired yet. Investigate if it stays above 0 for minutes.");
    }
}
