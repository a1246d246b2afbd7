using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports.Page;

/// <summary>Draws operations with a row per client and a bar per operation, and joins the steps of an order.</summary>
internal sealed class Timeline
{
    private const int TooltipLengthMax = 1_000;

    private readonly Html _html;
    private readonly TimelineLayout _layout;
    private readonly TimeAxis _axis;

    private Timeline(Html html, IReadOnlyList<TimelineBar> bars) =>
        (_html, _layout, _axis) = (html, new TimelineLayout(bars), TimeAxis.Of(bars));

    public static void Write(Html html, IReadOnlyList<TimelineBar> bars)
    {
        if (bars.Count == 0) return;
        var timeline = new Timeline(html, bars);
        timeline.WriteChart();
        timeline.WriteLegend();
    }

    private void WriteChart()
    {
        // A wide drawing of a violation opens at its end, where the violation is.
        var endsInViolation = _layout.Bars.Any(each => each.Bar.Role is BarRole.Offending or BarRole.Cited);
        _html.Write($"""<div class="timeline{(endsInViolation ? " from-end" : "")}" tabindex="0">""");
        _html.Write($"""<div class="chart" style="width:{_layout.Width}px">""");
        foreach (var (time, left) in _layout.Ticks)
            _html.Write($"""<div class="tick" style="left:{left}px">{_axis.Format(time)}</div>""");
        WriteName(_axis.Name, TimelineLayout.AxisHeight);
        foreach (var (client, height) in _layout.Clients) WriteName($"client {client}", height);
        WriteOrder();
        foreach (var bar in _layout.Bars) WriteBar(bar);
        foreach (var step in _layout.Order)
        {
            var (role, label) = step.Bar.Step > 0 ? ("placed", $"{step.Bar.Step}") : ("offending", "✕");
            _html.Write($"""<div class="point {role}" style="left:{step.Point}px;top:{step.Top}px">{label}</div>""");
        }

        _html.Write($"</div></div>\n");
    }

    private void WriteName(string name, int height) =>
        _html.Write($"""<div class="name" style="width:{TimelineLayout.NameWidth}px;height:{height}px">{name}</div>""");

    private void WriteOrder()
    {
        _html.Write($"""<svg width="{_layout.Width}" height="{_layout.Height}" aria-hidden="true">""");
        foreach (var (from, to) in _layout.Order.Zip(_layout.Order.Skip(1)))
        {
            var kind = to.Bar.Step == 0 ? "impossible" : to.Bar.Step == from.Bar.Step + 1 ? "next" : "skip";
            _html.Write($"""<line class="{kind}" x1="{from.Point}" y1="{from.Top}" x2="{to.Point}" y2="{to.Top}"/>""");
        }

        _html.Write($"</svg>");
    }

    private void WriteBar(PlacedBar placed)
    {
        var bar = placed.Bar;
        var outcome = bar.Outcome switch { Outcome.Unknown => " unknown", Outcome.Failed => " failed", _ => "" };
        var tooltip = string.Join('\n', bar.Describe(TooltipLengthMax / 4).Select(line => line.Text))
            .Abbreviate(TooltipLengthMax) + $"\ncalled {_axis.Format(bar.Call)}, returned {_axis.Format(bar.Return)}"
            + (bar.Line > 0 ? $", line {bar.Line}" : "");
        _html.Write($"""
            <div class="bar {bar.RoleClass}{outcome}" title="{tooltip}"
              style="left:{placed.Left}px;top:{placed.Top}px;width:{placed.Right - placed.Left}px"
              ><span>{string.Join('\n', placed.Label)}</span></div>
            """);
    }

    private void WriteLegend()
    {
        _html.Write($"""<p class="legend note">""");
        foreach (var bar in _layout.Bars.Select(each => each.Bar).DistinctBy(bar => bar.Role).OrderBy(bar => bar.Role))
            if (Meaning(bar.Role) is { } meaning) _html.Write($"""<span class="{bar.RoleClass}">{meaning}</span>""");
        _html.Write($"A bar spans call to return. The axis keeps the order of events, but is not to scale.");
        if (_layout.Bars.Any(each => each.Bar.End is null))
            _html.Write($" A dashed bar has an unknown outcome, and may take effect at any later time.");
        _html.Write($"</p>\n");
    }

    private static string? Meaning(BarRole role) => role switch
    {
        BarRole.Offending => "cannot be placed",
        BarRole.Cited => "named in the finding",
        BarRole.Source => "wrote the value that it found",
        BarRole.Placed => "in the valid order",
        BarRole.Neighbour => "concurrent or unknown",
        _ => null,
    };
}
