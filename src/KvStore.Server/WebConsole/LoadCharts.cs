using System.Globalization;
using KvStore.Protocol.V1;
using KvStore.Server.Metrics;
using OxyPlot;
using OxyPlot.Axes;
using OxyPlot.Series;

namespace KvStore.Server.WebConsole;

/// <param name="Summary">The newest value of the whole cluster, as text.</param>
internal sealed record ChartView(string Title, string Summary, string Svg);

/// <summary>Draws the load of the last 15 minutes, with one line per node.</summary>
internal static class LoadCharts
{
    // These colours are legible in both themes. The classes colour-0 to colour-5 in console.css repeat them.
    private static readonly string[] NodeColours = ["#8c6bd9", "#3b82f6", "#14a38b", "#e08a1e", "#d9558c", "#7a9a2e"];
    private static readonly OxyColor Text = OxyColor.Parse("#7d8694"), Grid = OxyColor.FromAColor(50, Text);

    /// <param name="only">The node to draw, or null for all nodes.</param>
    public static async Task<ChartView[]> DrawAsync(ConsoleCalls calls, ulong? only)
    {
        var map = await calls.MapAsync().ConfigureAwait(false);
        var drawn = map.Nodes.Where(node => only is null || node.NodeId == only);
        var nodes = await Task.WhenAll(drawn.Select(async node => (node.NodeId,
            Samples: (await ConsoleCalls.AskNodeAsync(node.NodeId,
                options => calls.Monitoring.MetricsAsync(new() { History = true }, options)).ConfigureAwait(false))
                ?.Samples.ToArray() ?? []))).ConfigureAwait(false);
        // If there are less than 15 minutes of samples, shorten the time axis, so that the lines are not squeezed
        // against the right edge.
        var oldest = nodes.SelectMany(node => node.Samples).Select(sample => sample.AgeMs).DefaultIfEmpty().Max();
        var minutes = Math.Clamp(Math.Ceiling(oldest / 180_000.0) * 3, 3, LoadHistory.Length.TotalMinutes);
        return
        [
            Draw("Requests", "per second", sample => sample.OperationsPerSecond, Enumerable.Sum),
            Draw("Latency, 99th percentile", "ms", sample => sample.P99Seconds * 1000, Enumerable.Max),
            Draw("Errors", "per second", sample => sample.ErrorsPerSecond, Enumerable.Sum),
            Draw("Sync latency", "ms", sample => sample.HasSyncSeconds ? sample.SyncSeconds * 1000 : null,
                Enumerable.Max),
            Draw("CPU time", "% of a core", sample => sample.HasCpuCores ? sample.CpuCores * 100 : null,
                Enumerable.Max),
            Draw("Memory", "MiB", sample => sample.HasResidentBytes ? sample.ResidentBytes / (1 << 20) : null,
                Enumerable.Max),
            Draw("Free disk space", "GiB", sample => sample.DiskFreeBytes / (1 << 30), Enumerable.Min),
        ];

        ChartView Draw(string title, string unit, Func<LoadSample, double?> value,
            Func<IEnumerable<double>, double> combine)
        {
            var peak = nodes.SelectMany(node => node.Samples).Max(value) ?? 0;
            var model = Frame(minutes, top: Math.Max(1, peak) * 1.15);
            foreach (var (id, samples) in nodes)
            {
                var line = new LineSeries
                {
                    Color = OxyColor.Parse(NodeColours[id % (ulong)NodeColours.Length]), StrokeThickness = 1.5,
                };
                line.Points.AddRange(samples.Where(sample => value(sample) is not null)
                    .Select(sample => new DataPoint(sample.AgeMs / -60_000.0, value(sample)!.Value)));
                model.Series.Add(line);
            }
            var newest = nodes.SelectMany(node => node.Samples.TakeLast(1)).Select(value).OfType<double>().ToList();
            return new ChartView(title, newest.Count == 0 ? "no recent data" : $"{Format(combine(newest))} {unit}",
                SvgExporter.ExportToString(model, width: 300, height: 100, isDocument: false));
        }
    }

    private static PlotModel Frame(double minutes, double top) => new()
    {
        DefaultFont = "sans-serif", DefaultFontSize = 11, TextColor = Text, Padding = new OxyThickness(0),
        PlotMargins = new OxyThickness(40, 6, 14, 20), PlotAreaBorderThickness = new OxyThickness(0),
        Axes =
        {
            new LinearAxis
            {
                Position = AxisPosition.Bottom, Minimum = -minutes, Maximum = 0, MajorStep = minutes / 3,
                TickStyle = TickStyle.None, LabelFormatter = time => time < 0 ? $"{Format(-time)} min" : "now",
            },
            new LinearAxis
            {
                Position = AxisPosition.Left, Minimum = 0, Maximum = top, IntervalLength = 28, LabelFormatter = Format,
                TickStyle = TickStyle.None, MajorGridlineStyle = LineStyle.Solid, MajorGridlineColor = Grid,
            },
        },
    };

    private static string Format(double value) => value.ToString(
        value >= 10_000 ? "0,k" : value >= 100 ? "0" : "0.#", CultureInfo.InvariantCulture);
}
