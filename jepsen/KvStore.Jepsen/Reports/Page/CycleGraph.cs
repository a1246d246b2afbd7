using System.Numerics;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports.Page;

/// <summary>
/// Draws a cycle of operations clockwise on an ellipse, beside the explanations of its edges. A node shows the accesses
/// that cause its two edges.
/// </summary>
internal sealed class CycleGraph
{
    public const int NodesMax = 8, ExplainedMax = 100;
    private const int AccessesMax = 4, ValueLength = 16, SentenceLengthMax = 600;
    private const int LineHeight = 16, LabelWidth = 130, LabelHeight = 40;

    private readonly Html _html;
    private readonly IReadOnlyList<DependencyEdge> _edges;
    private readonly List<string[]> _nodes;
    private readonly Vector2 _half, _radius;

    private CycleGraph(Html html, IReadOnlyList<TimelineBar> cycle, IReadOnlyList<DependencyEdge> edges)
    {
        (_html, _edges) = (html, edges);
        var shown = cycle.Count <= NodesMax ? cycle.Count : NodesMax - 1;
        _nodes = [.. cycle.Take(shown).Select(TextOf)];
        if (shown < cycle.Count) _nodes.Add([$"T{shown + 1} to T{cycle.Count}", $"{cycle.Count - shown} operations"]);
        _half = new Vector2(_nodes.SelectMany(node => node).Max(TimelineLayout.WidthOf) + 6,
            (_nodes.Max(node => node.Length) * LineHeight) + 22) / 2;
        _radius = _nodes.Count == 2 ? new Vector2(_half.X + 50, 0)
            : new Vector2(_half.X + 50, _half.Y + 44) * MathF.Max(1.25f, _nodes.Count / 3.4f);
    }

    /// <param name="edges">For each operation, the edge to the next one.</param>
    public static void Write(Html html, IReadOnlyList<TimelineBar> cycle, IReadOnlyList<DependencyEdge> edges)
    {
        html.Write($"""<div class="cycle">""");
        new CycleGraph(html, cycle, edges).Draw();
        html.Write($"<ol>");
        foreach (var (index, edge) in edges.Take(ExplainedMax).Index())
        {
            html.Write($"""<li class="{ClassOf(edge)}"><b>T{index + 1} → T{((index + 1) % edges.Count) + 1}, """);
            html.Write($"{edge.Kind}.</b> {edge.Explanation.Abbreviate(SentenceLengthMax)}</li>");
        }

        if (edges.Count > ExplainedMax) html.Write($"<li>{edges.Count - ExplainedMax} more edges lead to T1.</li>");
        html.Write($"</ol></div>\n");
    }

    private static string ClassOf(DependencyEdge edge) => edge.Kind.Replace(' ', '-');

    private string[] TextOf(TimelineBar bar, int index)
    {
        string?[] keys = [_edges[index].Key, _edges[(index + _edges.Count - 1) % _edges.Count].Key];
        var lines = bar.Describe(ValueLength).ToList();
        var accesses = lines.Where(line => lines.Count == 1 || (line.Key is not null && keys.Contains(line.Key)));
        return [$"{bar.Name}, client {bar.Client}", .. accesses.Take(AccessesMax).Select(line => line.Text.Trim())];
    }

    private void Draw()
    {
        var centers = Enumerable.Range(0, _nodes.Count).Select(Center).ToList();
        var curves = centers.Select((center, index) => CurveBetween(center, centers[(index + 1) % centers.Count]))
            .ToList();
        var label = new Vector2(LabelWidth, LabelHeight) / 2;
        Vector2[] corners = [.. centers.SelectMany(center => new[] { center - _half, center + _half }),
            .. curves.SelectMany(curve => new[] { curve.Label - label, curve.Label + label })];
        var origin = corners.Aggregate(Vector2.Min) - new Vector2(4);
        var size = corners.Aggregate(Vector2.Max) + new Vector2(4) - origin;
        _html.Write($"""
            <svg width="{size.X:0}" height="{size.Y:0}" viewBox="{origin.X:0} {origin.Y:0} {size.X:0} {size.Y:0}"
              role="img" aria-label="A cycle of {_edges.Count} operations">
            """);
        // The last edge closes the cycle, also if the last node represents several operations.
        foreach (var (index, curve) in curves.Index())
            DrawEdge(index == curves.Count - 1 ? _edges.Count - 1 : index, curve);
        foreach (var (node, center) in _nodes.Zip(centers)) DrawNode(node, center - _half);
        _html.Write($"</svg>");
    }

    private Vector2 Center(int index)
    {
        var angle = (_nodes.Count == 2 ? MathF.PI : -MathF.PI / 2) + (MathF.Tau * index / _nodes.Count);
        return _radius * new Vector2(MathF.Cos(angle), MathF.Sin(angle));
    }

    private Curve CurveBetween(Vector2 from, Vector2 to)
    {
        var direction = Vector2.Normalize(to - from);
        var outwards = new Vector2(direction.Y, -direction.X);
        var control = ((from + to) / 2) + (outwards * (_nodes.Count == 2 ? _half.Y + 70 : 24));
        var (start, end) = (Border(from), Border(to));
        if (_nodes.Count > 2) control = ((start + end) / 2) + (outwards * 14);
        var label = ((start + end + (2 * control)) / 4) + (outwards * new Vector2(LabelWidth, LabelHeight) * 0.6f);
        while (Covers(from) || Covers(to)) label += outwards * 4;
        return new Curve(start, control, end, label);

        bool Covers(Vector2 center) =>
            Vector2.LessThanAll(Vector2.Abs(label - center), _half + (new Vector2(LabelWidth, LabelHeight) / 2));

        Vector2 Border(Vector2 center)
        {
            var shares = (_half + new Vector2(3)) / Vector2.Abs(control - center);
            return Vector2.Lerp(center, control, MathF.Min(shares.X, shares.Y));
        }
    }

    private void DrawEdge(int index, Curve curve)
    {
        var (edge, (start, control, end, label)) = (_edges[index], curve);
        var back = Vector2.Normalize(control - end) * 11;
        var side = new Vector2(back.Y, -back.X) * 0.45f;
        var (neck, left, right) = (end + back, end + back + side, end + back - side);
        _html.Write($"""
            <g class="edge {ClassOf(edge)}" text-anchor="middle">
            <path d="M{start.X:0} {start.Y:0}Q{control.X:0} {control.Y:0} {neck.X:0.#} {neck.Y:0.#}"/>
            <polygon points="{end.X:0.#},{end.Y:0.#} {left.X:0.#},{left.Y:0.#} {right.X:0.#},{right.Y:0.#}"/>
            <text x="{label.X:0}" y="{label.Y + (edge.Key is null ? 4 : -3):0}" font-weight="bold"
              >{index + 1}. {edge.Kind}</text>
            <text x="{label.X:0}" y="{label.Y + 12:0}"
              >{(edge.Key is { } key ? new OperationText(ValueLength).Format(key) : "")}</text></g>
            """);
    }

    private void DrawNode(string[] lines, Vector2 corner)
    {
        _html.Write($"""
            <g class="node" transform="translate({corner.X:0} {corner.Y:0})">
            <rect width="{_half.X * 2:0}" height="{_half.Y * 2:0}" rx="6"/>
            <text class="title" x="10" y="20">{lines[0]}</text>
            """);
        for (var line = 1; line < lines.Length; line++)
            _html.Write($"""<text x="10" y="{24 + (line * LineHeight)}">{lines[line]}</text>""");
        _html.Write($"</g>");
    }

    private sealed record Curve(Vector2 Start, Vector2 Control, Vector2 End, Vector2 Label);
}
