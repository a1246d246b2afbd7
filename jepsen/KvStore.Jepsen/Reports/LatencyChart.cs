using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Reports.Page;
using KvStore.Linearizability;
using static System.FormattableString;

namespace KvStore.Jepsen.Reports;

/// <summary>
/// Draws an SVG chart of the latency and the rate of calls over a run, with the faults shaded. Calls that fall on the
/// same spot share a dot, which bounds the chart's size without sampling the slow calls away.
/// </summary>
internal sealed class LatencyChart
{
    private const int Left = 84, Width = 1060, LegendHeight = 28, LaneHeight = 16, PlotHeight = 240, StripGap = 34;
    private const int StripHeight = 64, AxisHeight = 26, DotSize = 3, Slices = 212, Decades = 5;
    private const double LeastMilliseconds = 0.1;
    private const long Second = 1_000_000_000;

    private static readonly string[] Shades = ["#9467bd", "#17a2b8", "#8c8c30", "#e377c2", "#8c564b", "#7f7f7f"];
    private static readonly (Outcome Outcome, string Name, string Color)[] Outcomes =
    [
        (Outcome.Completed, "completed", "#3b7dd8"), (Outcome.Failed, "failed", "#e03131"),
        (Outcome.Unknown, "unknown", "#f59f00"),
    ];
    private static readonly int[] TickSeconds = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600];

    private readonly Html _svg;
    private readonly IReadOnlyList<Entry> _entries;
    private readonly List<IGrouping<string, Fault>> _lanes;
    private readonly long _end;

    private LatencyChart(Html svg, IReadOnlyList<Entry> entries, IReadOnlyList<Fault> faults)
    {
        (_svg, _entries, _lanes) = (svg, entries, [.. faults.GroupBy(fault => fault.Nemesis)]);
        _end = entries.Select(entry => entry.Return).Concat(faults.Select(fault => fault.End ?? fault.Begin))
            .Append(Second).Max();
    }

    private int Top => LegendHeight + (_lanes.Count * LaneHeight) + 12;

    private int Bottom => Top + PlotHeight + StripGap + StripHeight;

    /// <summary>Returns the chart as a document of its own.</summary>
    public static string Draw(IReadOnlyList<Entry> entries, IReadOnlyList<Fault> faults)
    {
        using var text = new StringWriter();
        Write(new Html(text), entries, faults, violation: null);
        return text.ToString();
    }

    /// <param name="violation">The time to mark as that of the violation, or null.</param>
    public static void Write(Html svg, IReadOnlyList<Entry> entries, IReadOnlyList<Fault> faults, long? violation)
    {
        var chart = new LatencyChart(svg, entries, faults);
        var (width, height) = (Left + Width + 24, chart.Bottom + AxisHeight);
        svg.Write($"""
            <svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"
              role="img" aria-label="Latency and rate of the calls" font-family="system-ui, sans-serif" font-size="12"
              fill="currentColor" style="background:var(--card,#fff)">
            """);
        chart.DrawFaults();
        chart.DrawAxes();
        chart.DrawDots();
        chart.DrawRate();
        if (violation is { } time) chart.DrawViolation(time);
        svg.Write($"</svg>");
    }

    private void DrawFaults()
    {
        foreach (var (index, lane) in _lanes.Index())
        {
            var (y, shade) = (LegendHeight + (index * LaneHeight), Shades[index % Shades.Length]);
            _svg.Write($"""<text x="{Left - 8}" y="{y + 10}" text-anchor="end">{lane.Key}</text>""");
            foreach (var fault in lane.DistinctBy(fault => (int)X(fault.Begin)))
            {
                var (x, width) = (X(fault.Begin), Math.Max(1.5, X(fault.End ?? _end) - X(fault.Begin)));
                _svg.Write($"""
                    <g class="fault" fill="{shade}"><title>{fault.What}, {TimeText.Seconds(fault.Begin)}</title>
                    <rect x="{x:F1}" y="{y}" width="{width:F1}" height="{LaneHeight - 5}"/>
                    <rect x="{x:F1}" y="{Top}" width="{width:F1}" height="{Bottom - Top}" fill-opacity="0.13"/></g>
                    """);
            }
        }
    }

    private void DrawAxes()
    {
        for (var decade = 0; decade <= Decades; decade++)
        {
            var milliseconds = LeastMilliseconds * Math.Pow(10, decade);
            var label = milliseconds < 1000
                ? Invariant($"{milliseconds:0.#} ms") : Invariant($"{milliseconds / 1000:0} s");
            DrawLevel(Y(milliseconds), label);
        }

        var step = Second * TickSeconds.FirstOrDefault(each => each * Second * 14 >= _end, (int)(_end / Second / 12));
        for (var time = 0L; time <= _end; time += step)
            _svg.Write($"""<text x="{X(time):F1}" y="{Bottom + 18}" text-anchor="middle">{time / Second} s</text>""");
        _svg.Write($"""<text x="{Left + Width}" y="14" text-anchor="end">""");
        foreach (var (_, name, color) in Outcomes) _svg.Write($"""<tspan dx="14" fill="{color}">●</tspan> {name}""");
        _svg.Write($"</text>");
    }

    private void DrawLevel(double y, string label) => _svg.Write($"""
        <path d="M{Left} {y:F1}h{Width}" stroke="currentColor" stroke-opacity="0.15"/>
        <text x="{Left - 8}" y="{y + 4:F1}" text-anchor="end">{label}</text>
        """);

    private void DrawDots()
    {
        foreach (var (outcome, name, color) in Outcomes)
        {
            var dots = _entries.Where(entry => entry.Outcome == outcome)
                .Select(entry => (X: (int)X(entry.Call), Y: (int)Y((entry.Return - entry.Call) / 1e6)))
                .DistinctBy(dot => (dot.X / DotSize, dot.Y / DotSize)).Select(dot => Invariant($"M{dot.X} {dot.Y}h0"));
            _svg.Write($"""
                <path class="{name}" stroke="{color}" stroke-width="{(outcome == Outcome.Completed ? 2.6 : 4)}"
                  stroke-linecap="round" pointer-events="none" d="{string.Concat(dots)}"/>
                """);
        }
    }

    private void DrawRate()
    {
        var counts = _entries.CountBy(entry => (Slice: SliceOf(entry.Return), entry.Outcome)).ToDictionary();
        var most = counts.GroupBy(count => count.Key.Slice).Select(slice => slice.Sum(count => count.Value))
            .DefaultIfEmpty(1).Max();
        _svg.Write($"""<text x="{Left}" y="{Bottom - StripHeight - 6}">Calls that returned, per second</text>""");
        DrawLevel(Bottom - StripHeight, Invariant($"{(double)most * Slices * Second / _end:N0}"));
        DrawLevel(Bottom, "0");
        for (var slice = 0; slice < Slices; slice++)
        {
            double y = Bottom;
            foreach (var (outcome, _, color) in Outcomes)
            {
                if (!counts.TryGetValue((slice, outcome), out var count)) continue;
                var height = Math.Max(1, (double)StripHeight * count / most);
                y -= height;
                _svg.Write($"""
                    <rect x="{Left + (slice * Width / Slices)}" y="{y:F1}" width="{Width / Slices}"
                      height="{height:F1}" fill="{color}"/>
                    """);
            }
        }

        int SliceOf(long time) => (int)Math.Min(Slices - 1, (double)time * Slices / _end);
    }

    private void DrawViolation(long time) => _svg.Write($"""
        <path d="M{X(time):F1} {Top}V{Bottom}" stroke="#e03131" stroke-width="2" stroke-dasharray="5 3"/>
        <text x="{X(time) + (time < _end / 2 ? 6 : -6):F1}" y="{Top + 14}" fill="#e03131" font-weight="bold"
          text-anchor="{(time < _end / 2 ? "start" : "end")}">violation</text>
        """);

    private double X(long nanoseconds) => Left + (Width * ((double)nanoseconds / _end));

    private double Y(double milliseconds) =>
        Top + (PlotHeight * (1 - (Math.Clamp(Math.Log10(milliseconds / LeastMilliseconds), 0, Decades) / Decades)));
}
