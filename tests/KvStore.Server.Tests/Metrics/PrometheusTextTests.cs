using System.Diagnostics.Metrics;
using KvStore.Node.Measures;
using KvStore.Server.Metrics;

namespace KvStore.Server.Tests.Metrics;

public sealed class PrometheusTextTests
{
    [Fact]
    public void Counters_gauges_and_histograms_are_printed_with_type_help_and_labels()
    {
        using var meter = new Meter("test");
        var durations = new DurationHistogram();
        using var reader =
            new MetricReader(meter,
                new LatencyHistogramFamily("latency_seconds", "Latency.", () => [new MetricSeries([], 0, durations)]));
        meter.CreateObservableCounter("requests_total", () => new Measurement<long>[]
        {
            new(5, new KeyValuePair<string, object?>("kind", "put")),
            new(1, new KeyValuePair<string, object?>("kind", "a\"b\\c\nd")),
        }, description: "Requests.");
        meter.CreateObservableGauge("ready", () => 1L, description: "Ready.");
        durations.Add(TimeSpan.FromMilliseconds(0.1));
        durations.Add(TimeSpan.FromSeconds(20), times: 2);
        var lines = PrometheusText.Of(reader.Read()).Split('\n');
        Assert.Contains("# TYPE requests_total counter", lines);
        Assert.Contains("# HELP requests_total Requests.", lines);
        Assert.Contains("requests_total{kind=\"put\"} 5", lines);
        Assert.Contains("requests_total{kind=\"a\\\"b\\\\c\\nd\"} 1", lines);
        Assert.Contains("# TYPE ready gauge", lines);
        Assert.Contains("ready 1", lines);
        Assert.Contains("# TYPE latency_seconds histogram", lines);
        Assert.Contains("latency_seconds_bucket{le=\"0.0001\"} 1", lines);
        Assert.Contains("latency_seconds_bucket{le=\"10\"} 1", lines);
        Assert.Contains("latency_seconds_bucket{le=\"+Inf\"} 3", lines);
        Assert.Contains("latency_seconds_sum 40.0001", lines);
        Assert.Contains("latency_seconds_count 3", lines);
    }

    [Fact]
    public void A_series_that_is_observed_no_more_ends()
    {
        using var meter = new Meter("test");
        using var reader = new MetricReader(meter);
        long[] groups = [1, 2];
        meter.CreateObservableGauge("keys",
            () => groups.Select(g => new Measurement<long>(7, new KeyValuePair<string, object?>("group", g))),
            description: "Keys.");
        Assert.Contains("keys{group=\"2\"} 7", PrometheusText.Of(reader.Read()), StringComparison.Ordinal);
        groups = [1];
        var after = PrometheusText.Of(reader.Read());
        Assert.Contains("keys{group=\"1\"} 7", after, StringComparison.Ordinal);
        Assert.DoesNotContain("group=\"2\"", after, StringComparison.Ordinal);
    }

    [Fact]
    public void Instruments_of_other_meters_are_left_out()
    {
        using var meter = new Meter("test");
        using var other = new Meter("test");
        using var reader = new MetricReader(meter);
        other.CreateObservableGauge("foreign", () => 1L, description: "x");
        Assert.Empty(reader.Read());
    }
}
