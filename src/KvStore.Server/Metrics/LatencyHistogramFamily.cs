namespace KvStore.Server.Metrics;

/// <summary>A latency histogram whose buckets the node maintains itself.</summary>
/// <param name="Name">The metric name, which ends with the unit, seconds.</param>
/// <param name="Description">The help text.</param>
/// <param name="Read">Returns the histogram's series.</param>
internal sealed record LatencyHistogramFamily(string Name, string Description, Func<IEnumerable<MetricSeries>> Read);
