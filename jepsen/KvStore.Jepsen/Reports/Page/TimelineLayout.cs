namespace KvStore.Jepsen.Reports.Page;

/// <summary>A bar's label and its position in pixels.</summary>
internal sealed class PlacedBar(TimelineBar bar)
{
    public TimelineBar Bar => bar;

    public IReadOnlyList<string> Label { get; set; } = [];

    public int Left { get; set; }

    public int Right { get; set; }

    public int Top { get; set; }

    /// <summary>The horizontal position at which the operation takes effect in the order.</summary>
    public int Point { get; set; }
}

/// <summary>
/// Computes the positions of the bars. The horizontal axis preserves the order of all calls and returns, but is not to
/// scale. Bars therefore overlap exactly when their operations do, and every label has room. At equal times, calls come
/// before returns, because intervals are closed.
/// </summary>
internal sealed class TimelineLayout
{
    public const int NameWidth = 92, AxisHeight = 26;
    private const int EventGap = 18, PointGap = 34, TickGapMin = 104, WidthWanted = 1_150;
    private const int LineHeight = 16, BarPadding = 16, RowGap = 18, LabelLinesMax = 12, FittedBarsMax = 10;
    private const double CharacterWidth = 7.3;

    /// <summary>The widths in characters at which a small drawing wraps its labels, until it fits the page.</summary>
    private static readonly int[] Wrappings = [int.MaxValue, 60, 50, 42, 35, 29, 24, 20];

    private readonly List<(int Client, int Height)> _clients = [];
    private readonly List<(long Time, int Left)> _ticks = [];

    public TimelineLayout(IEnumerable<TimelineBar> bars)
    {
        Bars = [.. bars.OrderBy(bar => bar.Call).Select(bar => new PlacedBar(bar))];
        Order = [.. Bars.Where(each => each.Bar.Step > 0).OrderBy(each => each.Bar.Step),
            .. Bars.Where(each => each.Bar.Role is BarRole.Offending)];
        var isSmall = Bars.Count <= FittedBarsMax;
        var labels = Bars.Select(each => LabelOf(each.Bar, lengthMax: isSmall ? 64 : 28)).ToList();
        foreach (var columns in Wrappings)
        {
            foreach (var (bar, label) in Bars.Zip(labels)) bar.Label = [.. label.SelectMany(l => Wrap(l, columns))];
            PlaceColumns(stretch: 1);
            if (!isSmall || Width <= WidthWanted) break;
        }

        if (Width < WidthWanted) PlaceColumns((double)WidthWanted / Width);
        CenterPoints();
        foreach (var client in Bars.GroupBy(each => each.Bar.Client).OrderBy(client => client.Key)) PlaceRows(client);
    }

    private enum Event
    {
        Call,
        Effect,
        Return,
    }

    public IReadOnlyList<PlacedBar> Bars { get; }

    /// <summary>The bars of the valid order, followed by the one that cannot be placed.</summary>
    public IReadOnlyList<PlacedBar> Order { get; }

    public IReadOnlyList<(int Client, int Height)> Clients => _clients;

    /// <summary>The times that label the axis, with their horizontal positions.</summary>
    public IReadOnlyList<(long Time, int Left)> Ticks => _ticks;

    public int Width { get; private set; }

    public int Height { get; private set; } = AxisHeight;

    /// <summary>Returns an upper bound for the width of a text in the monospace font.</summary>
    public static int WidthOf(string text) =>
        (int)(text.Sum(c => c is < '\u0530' or '…' or '→' ? 1 : c is >= '\u200b' and <= '\u206f' ? 6 : 2)
            * CharacterWidth) + BarPadding + 2;

    private static List<string> LabelOf(TimelineBar bar, int lengthMax)
    {
        var lines = bar.Describe(lengthMax).Select(line => line.Text).ToList();
        if (bar.Name is { } name) lines[0] = $"{name}: {lines[0]}";
        return lines.Count <= LabelLinesMax
            ? lines : [.. lines[..(LabelLinesMax - 1)], $"  and {lines.Count - LabelLinesMax + 1} more"];
    }

    // Breaks before a space where possible. The space then indents the next line.
    private static IEnumerable<string> Wrap(string line, int columns)
    {
        while (line.Length > columns)
        {
            var end = line.LastIndexOf(' ', columns) is var space && space > columns / 4 ? space : columns;
            if (char.IsLowSurrogate(line[end])) end--;
            yield return line[..end];
            line = line[end..];
        }

        yield return line;
    }

    private List<(long Time, Event Kind, PlacedBar Bar)> Events()
    {
        var events = Bars.Select(each => (Time: each.Bar.Call, Kind: Event.Call, Bar: each)).ToList();
        // Each step takes effect as early as its call and the previous step allow, which is never after its return.
        var effect = long.MinValue;
        foreach (var step in Order) events.Add((effect = Math.Max(effect, step.Bar.Call), Event.Effect, step));
        foreach (var each in Bars)
            if (each.Bar.End is { } end) events.Add((end, Event.Return, each));
        return [.. events.OrderBy(each => (each.Time, each.Kind))];
    }

    private void PlaceColumns(double stretch)
    {
        _ticks.Clear();
        var x = NameWidth;
        foreach (var column in Events().GroupBy(each => (each.Time, each.Kind), each => each.Bar))
        {
            var (time, kind) = column.Key;
            if (kind is not Event.Effect) x += (int)(stretch * EventGap);
            if (kind is Event.Return) x = Math.Max(x, column.Max(RightOfLabel));
            foreach (var bar in column)
            {
                if (kind is Event.Call) bar.Left = x;
                else if (kind is Event.Return) bar.Right = x;
                else bar.Point = x += (int)(stretch * PointGap);
            }

            if (kind is Event.Effect) continue;
            if (_ticks.Count == 0 || (_ticks[^1].Time != time && x - _ticks[^1].Left >= TickGapMin))
                _ticks.Add((time, x));
        }

        var endless = Bars.Where(each => each.Bar.End is null).ToList();
        Width = endless.Select(RightOfLabel).Append(x + TickGapMin - 16).Max();
        foreach (var bar in endless) bar.Right = Width;

        int RightOfLabel(PlacedBar bar) => bar.Left + (int)(stretch * bar.Label.Max(WidthOf));
    }

    // Moves each point from its earliest position towards the middle of its bar, as far as the next point allows.
    private void CenterPoints()
    {
        var limit = Width;
        foreach (var step in Order.Reverse())
        {
            step.Point = Math.Max(step.Point, Math.Min((step.Left + step.Right) / 2, limit));
            limit = step.Point - PointGap;
        }
    }

    // A client needs several rows if its operations of unknown outcome overlap later ones.
    private void PlaceRows(IGrouping<int, PlacedBar> client)
    {
        List<List<PlacedBar>> rows = [];
        foreach (var bar in client)
        {
            if (rows.Find(row => row[^1].Right <= bar.Left) is { } free) free.Add(bar);
            else rows.Add([bar]);
        }

        var top = Height;
        foreach (var row in rows)
        {
            foreach (var bar in row) bar.Top = Height + (RowGap * 2 / 3);
            Height += (row.Max(bar => bar.Label.Count) * LineHeight) + BarPadding + RowGap;
        }

        _clients.Add((client.Key, Height - top));
    }
}
