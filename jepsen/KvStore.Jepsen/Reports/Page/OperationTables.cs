using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports.Page;

/// <summary>
/// Lists operations with their whole keys and values. All tables of a page share a limit on their text, beyond which
/// they abbreviate.
/// </summary>
internal sealed class OperationTables(Html html)
{
    private const int AbbreviatedLength = 200, AbbreviatedLinesMax = 20;
    private long _charactersLeft = 6_000_000;

    /// <param name="marked">The keys whose accesses are highlighted in a transaction.</param>
    /// <param name="key">The key of the column that shows <see cref="TimelineBar.ValueAfter"/>, or null.</param>
    public void Write(IReadOnlyList<TimelineBar> rows, IReadOnlyCollection<string?> marked, string? key = null)
    {
        var axis = TimeAxis.Of(rows);
        var unit = axis.IsLogical ? " (logical time)" : "";
        var isAbbreviated = false;
        html.Write($"""<div class="table"><table><tr><th></th><th>Client</th><th>Operation</th>""");
        if (key is not null) html.Write($"""<th class="after">{new OperationText(32).Format(key)} afterwards</th>""");
        html.Write($"""<th class="number">Called{unit}</th><th class="number">Returned</th>""");
        html.Write($"""<th class="number">Line</th></tr>""");
        foreach (var row in rows)
        {
            var size = row.Describe(int.MaxValue).Sum(line => (long)line.Text.Length)
                + (row.ValueAfter?.Text.Length ?? 0);
            var isWhole = size <= _charactersLeft;
            if (isWhole) _charactersLeft -= size;
            else isAbbreviated = true;
            var lengthMax = isWhole ? int.MaxValue : AbbreviatedLength;
            html.Write($"""<tr class="{row.RoleClass}"><td class="short step">{NameOf(row)}</td>""");
            html.Write($"""<td class="short">{row.Client}</td>""");
            WriteOperation([.. row.Describe(lengthMax).Take(isWhole ? int.MaxValue : AbbreviatedLinesMax)], marked);
            var after = row.ValueAfter is { } value ? new OperationText(lengthMax).Format(value) : "";
            if (key is not null) html.Write($"<td><code>{after}</code></td>");
            html.Write($"""
                <td class="number">{axis.Format(row.Call)}</td><td class="number">{axis.Format(row.Return)}</td>
                <td class="number">{row.Line:#}</td></tr>
                """);
        }

        html.Write($"</table></div>\n");
        if (isAbbreviated)
            html.Write($"""<p class="note">Some operations are too large to show. The history has them whole.</p>""");
    }

    private static string? NameOf(TimelineBar row) =>
        row.Step > 0 ? $"step {row.Step}" : row.Role is BarRole.Offending ? "✕" : row.Name;

    private void WriteOperation(List<(string? Key, string Text)> lines, IReadOnlyCollection<string?> marked)
    {
        html.Write($"<td><code>");
        foreach (var (index, (key, text)) in lines.Index())
        {
            if (index == 0) html.Write($"{text}");
            else if (marked.Contains(key)) html.Write($"\n  <mark>{text.TrimStart()}</mark>");
            else html.Write($"\n{text}");
        }

        html.Write($"</code></td>");
    }
}
