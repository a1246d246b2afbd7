using System.Globalization;
using KvStore.Protocol.V1;
using KvStore.Server.Diagnostics;
using KvStore.Server.Diagnostics.Examination;
using KvStore.Server.Diagnostics.Top;
using KvStore.Server.Requests;

namespace KvStore.Server.Metrics;

/// <summary>Implements kvstore.v1.Monitoring.</summary>
internal sealed class MonitoringService(VisibleMetrics metrics, LoadHistory history, VitalsMeter vitals,
    TopReports top, NodeExaminer examiner)
{
    public Task<MetricsResponse> Metrics(MetricsRequest request, RequestContext context)
    {
        if (request.ExamineMs > 0) return ExamineAsync(TimeSpan.FromMilliseconds(request.ExamineMs), context);
        var response = request.History ? new MetricsResponse { Samples = { history.Read() } }
            : new MetricsResponse { Gauges = { GaugesOf(metrics.Read(context.Caller)) } };
        if (request.Vitals) response.Vitals = new NodeVitals(vitals.Read()) { Load = top.ReadHottestKeys(context) };
        return Task.FromResult(response);
    }

    public static IEnumerable<Gauge> GaugesOf(IEnumerable<MetricFamily> families) =>
        from family in families
        where family.Kind == MetricKind.Gauge
        from series in family.Series
        select new Gauge
        {
            Name = family.Name, Value = series.Value,
            Labels =
            {
                series.Labels.ToDictionary(
                    label => label.Key, label => Convert.ToString(label.Value, CultureInfo.InvariantCulture) ?? ""),
            },
        };

    private async Task<MetricsResponse> ExamineAsync(TimeSpan readTime, RequestContext context) =>
        new() { Examination = await examiner.ExamineAsync(readTime, context.CancellationToken).ConfigureAwait(false) };
}
