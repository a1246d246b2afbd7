using System.Xml.Linq;

namespace KvStore.Bench.Suite.Ycsb;

/// <summary>
/// Draws p50 and p99 against throughput as SVG, on logarithmic axes. The chart has no background, and its colours are
/// mid-tones that are readable on both white and black.
/// </summary>
internal sealed class LatencyChart(IReadOnlyList<(string Store, LoadResult Result)> points)
{
    private const int Width = 760, Height = 440, Left = 70, Right = 730, Top = 92, Bottom = 384, LegendY = 70;
    private const int LegendStep = 150, LegendLine = 28;
    private const string Grey = "#737d88", Blue = "#2f81f7", Orange = "#d26a00", Solid = "none", Dashed = "5 4";
    private static readonly XNamespace Svg = "http://www.w3.org/2000/svg";

    private readonly double[] _rates = Ticks(points.Select(point => point.Result.PerSecond));
    private readonly double[] _latencies = Ticks(points.SelectMany(p => (double[])[p.Result.P50, p.Result.P99]));

    public XElement Draw(string title, string setup) => Element("svg",
        [("viewBox", $"0 0 {Width} {Height}"), ("width", Width), ("role", "img"), ("fill", Grey),
            ("font-family", "sans-serif"), ("font-size", 13)],
        Element("title", [], $"Latency against throughput. {title}"),
        Element("text", [("x", Left), ("y", 22), ("font-size", 16), ("font-weight", "bold")], title),
        Text(Left, 42, "start", setup), Axes(), Curves());

    private IEnumerable<XElement> Axes()
    {
        foreach (var rate in _rates)
        {
            yield return GridLine((X(rate), Top), (X(rate), Bottom));
            yield return Text(X(rate), Bottom + 18, "middle", $"{rate:#,0.###}");
        }
        foreach (var latency in _latencies)
        {
            yield return GridLine((Left, Y(latency)), (Right, Y(latency)));
            yield return Text(Left - 8, Y(latency) + 4, "end", $"{latency:#,0.###}");
        }
        yield return Text((Left + Right) / 2, Height - 12, "middle", "Throughput (operations per second)");
        yield return Element("g", [("transform", $"translate(18 {(Top + Bottom) / 2}) rotate(-90)")],
            Text(0, 0, "middle", "Latency (ms)"));
    }

    private IEnumerable<XElement> Curves() => points.GroupBy(point => point.Store, point => point.Result)
        .SelectMany((store, index) => (XElement[])
        [
            Curve(store, 2 * index, "p99", Solid, result => result.P99),
            Curve(store, 2 * index + 1, "p50", Dashed, result => result.P50),
        ]);

    /// <summary>Draws one percentile of one store, with its entry at the given position of the legend.</summary>
    private XElement Curve(IGrouping<string, LoadResult> store, int position, string percentile, string dashes,
        Func<LoadResult, double> latency)
    {
        var (colour, legendX) = (store.Key == "etcd" ? Orange : Blue, Left + position * LegendStep);
        var corners = store.Select(result => (X: X(result.PerSecond), Y: Y(latency(result)))).ToArray();
        return Element("g", [("fill", colour)],
            Element("g", [("stroke", colour), ("stroke-width", 2), ("stroke-dasharray", dashes)],
                Line(corners), Line((legendX, LegendY), (legendX + LegendLine, LegendY))),
            corners.Select(corner => Element("circle", [("cx", corner.X), ("cy", corner.Y), ("r", 3)])),
            Text(legendX + LegendLine + 6, LegendY + 4, "start", $"{store.Key} {percentile}"));
    }

    private int X(double rate) => Left + (int)Math.Round((Right - Left) * Fraction(_rates, rate));

    private int Y(double latency) => Bottom - (int)Math.Round((Bottom - Top) * Fraction(_latencies, latency));

    private static double Fraction(double[] ticks, double value) =>
        Math.Log(value / ticks[0]) / Math.Log(ticks[^1] / ticks[0]);

    /// <summary>Returns the part of the series 1, 2, 5, 10, 20 and so on that encloses the values.</summary>
    private static double[] Ticks(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        var series = Enumerable.Range(-4, 13)
            .SelectMany(power => (double[])[1, 2, 5], (power, factor) => factor * Math.Pow(10, power)).ToArray();
        var first = Array.FindLastIndex(series, tick => tick <= sorted[0]);
        return series[first..(Array.FindIndex(series, tick => tick > sorted[^1]) + 1)];
    }

    private static XElement GridLine(params (int X, int Y)[] ends) =>
        Element("g", [("stroke", Grey), ("stroke-opacity", 0.25)], Line(ends));

    private static XElement Line(params (int X, int Y)[] corners) => Element("polyline",
        [("fill", "none"), ("points", string.Join(' ', corners.Select(corner => $"{corner.X},{corner.Y}")))]);

    private static XElement Text(int x, int y, string anchor, string text) =>
        Element("text", [("x", x), ("y", y), ("text-anchor", anchor)], text);

    private static XElement Element(string name, (string Name, object Value)[] attributes, params object[] content) =>
        new(Svg + name, attributes.Select(attribute => new XAttribute(attribute.Name, attribute.Value)), content);
}
