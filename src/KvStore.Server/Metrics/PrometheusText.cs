using System.Globalization;
using System.Text;
using KvStore.Node.Measures;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Metrics;

/// <summary>Writes metrics in the Prometheus text format, version 0.0.4.</summary>
internal static class PrometheusText
{
    public static Task WriteAsync(HttpResponse response, IEnumerable<MetricFamily> families)
    {
        response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
        return response.Body.WriteAsync(Encoding.UTF8.GetBytes(Of(families))).AsTask();
    }

    public static string Of(IEnumerable<MetricFamily> families)
    {
        var text = new StringBuilder();
        foreach (var family in families)
        {
            text.Append("# HELP ").Append(family.Name).Append(' ').Append(family.Description).Append("\n# TYPE ")
                .Append(family.Name).Append(' ').Append(family.Kind.ToString().ToLowerInvariant()).Append('\n');
            foreach (var series in family.Series)
            {
                var labels = Labels(series.Labels);
                if (series.Durations is { } durations) Write(text, family.Name, labels, durations);
                else Line(text, family.Name, labels, series.Value);
            }
        }

        return text.ToString();
    }

    private static string Labels(IEnumerable<KeyValuePair<string, object?>> labels) =>
        string.Join(',', labels.Select(label => $"{label.Key}=\"{Escaped(label.Value)}\""));

    private static string Escaped(object? value) => Convert.ToString(value, CultureInfo.InvariantCulture)!
        .Replace("\\", "\\\\", StringComparison.Ordinal)
        .Replace("\"", "\\\"", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal);

    private static void Write(StringBuilder text, string name, string labels, DurationHistogram durations)
    {
        long cumulative = 0;
        var prefix = labels.Length == 0 ? "" : labels + ",";
        var counts = durations.Read();
        for (var i = 0; i < counts.Length; i++)
        {
            cumulative += counts[i];
            var bound = i == DurationHistogram.Bounds.Length
                ? "+Inf" : DurationHistogram.Bounds[i].ToString(CultureInfo.InvariantCulture);
            Line(text, name + "_bucket", $"{prefix}le=\"{bound}\"", cumulative);
        }

        Line(text, name + "_sum", labels, durations.Sum.TotalSeconds);
        Line(text, name + "_count", labels, cumulative);
    }

    private static void Line(StringBuilder text, string name, string labels, double value)
    {
        text.Append(name);
        if (labels.Length > 0) text.Append('{').Append(labels).Append('}');
        text.Append(' ').Append(value.ToString("R", CultureInfo.InvariantCulture)).Append('\n');
    }
}
