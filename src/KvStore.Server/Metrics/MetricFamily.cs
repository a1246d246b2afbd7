using KvStore.Node.Measures;

namespace KvStore.Server.Metrics;

/// <summary>A snapshot of one metric, independent of the export format.</summary>
/// <param name="Name">The metric name, which ends with the unit if there is one.</param>
/// <param name="Description">The help text.</param>
/// <param name="Kind">The metric type.</param>
/// <param name="Series">One series for each combination of labels.</param>
internal sealed record MetricFamily(string Name, string Description, MetricKind Kind,
    IReadOnlyList<MetricSeries> Series)
{
    public static MetricFamily Gauge(string name, string description, double value) =>
        new(name, description, MetricKind.Gauge, [new([], value)]);

    public static MetricFamily Counter(string name, string description, double value) =>
        new(name, description, MetricKind.Counter, [new([], value)]);
}

/// <param name="Labels">The label names and values.</param>
/// <param name="Value">The value of a gauge or counter, or 0 for a histogram.</param>
/// <param name="Durations">The buckets of a histogram, or null for other metric types.</param>
internal readonly record struct MetricSeries(KeyValuePair<string, object?>[] Labels, double Value,
    DurationHistogram? Durations = null);

internal enum MetricKind { Gauge, Counter, Histogram }
