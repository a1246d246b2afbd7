using System.Diagnostics.Metrics;
using KvStore.Node;

namespace KvStore.Server.Metrics;

/// <summary>The metrics of the node's memory limit.</summary>
internal static class MemoryMetrics
{
    public static void Describe(Meter meter, KvNode node)
    {
        meter.CreateObservableGauge("kvstore_memory_limit_bytes", () => node.MemoryPlan.LimitBytes,
            description: "The node's memory limit: `MemoryMebibytesMax`, or that of its container or machine.");
        meter.CreateObservableGauge("kvstore_memory_used_bytes",
            () => (node.ReportMemory()?.Uses ?? []).Select(
                use => new Measurement<long>(use.Bytes, new KeyValuePair<string, object?>("use", use.Name))),
            description: "Estimated memory, by use. Investigate if the sum without `cache` approaches 70% of the "
                + "limit.");
        meter.CreateObservableCounter("kvstore_record_cache_hits_total", () => node.Memory.Cache?.Hits ?? 0,
            description: "Records that were read from the record cache.");
        meter.CreateObservableCounter("kvstore_record_cache_misses_total", () => node.Memory.Cache?.Misses ?? 0,
            description: "Records that requests had to read from a log file. Investigate if the rate stays high while "
                + "reads are slow.");
        meter.CreateObservableGauge("kvstore_index_uncached_bytes", () => node.UncachedIndexBytes,
            description: "Index pages that are only on disk, because they have not been read since the start or do not "
                + "fit `IndexMemoryMebibytes`. Investigate if it stays high while requests are slow.");
        meter.CreateObservableGauge("kvstore_memory_level", () => (long)node.Memory.Level,
            description: "0 with enough memory, 1 while history is compacted early, 2 while writes are refused, and 3 "
                + "while concurrent calls are limited. Investigate if it stays above 0 for minutes.");
    }
}
