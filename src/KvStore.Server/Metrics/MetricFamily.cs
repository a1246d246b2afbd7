using KvStore.Node.Measures;

namespace KvStore.Server.Metrics;

/// <summary>One metric at one moment, for whatever format it leaves in.</summary>
/// <param name="Name">Ends with the unit, if there is one.</param>
/// <param name="Description">What a person reads.</param>
/// <param name="Kind">What its values are.</param>
/// <param name="Series">Each with its labels.</param>
internal sealed record MetricFamily(string Name, string Description, MetricKind Kind,
    IReadOnlyList<MetricSeries> Series)
{
    public static MetricFamily Gauge(string name, string description, double value) =>
        new(name, description, MetricKind.Gauge, [new([], value)]);

    public static MetricFamily Counter(string name, string description, double value) =>
        new(name, description, MetricKind.Counter, [new([], value)]);
}

/// <param name="Labels">Names and values.</param>
/// <param name="Value">0 in a histogram.</param>
/// <param name="Durations">Of a histogram; else null.</param>
internal readonly record struct MetricSeries(KeyValuePair<string, object?>[] Labels, double Value,
    DurationCounts? Durations = null);

internal enum MetricKind { Gauge, Counter, Histogram }
