namespace KvStore.Jepsen.Reports.Page;

/// <summary>Writes the sections that describe a run: its settings, latencies, gaps and faults.</summary>
internal sealed class RunSections(Html html, RunReport report)
{
    private const int FaultsListedMax = 500;

    /// <param name="violation">The time of the violation, or null.</param>
    public void Write(long? violation)
    {
        WriteSettings();
        if (report.Entries.Count > 0)
        {
            html.Write($"""<section id="latency"><h2>Latency</h2>""");
            LatencyChart.Write(html, report.Entries, report.Faults, violation);
            if (report.Faults.Count > 0) WriteFaults();
            html.Write($"</section>\n");
        }

        if (report.Gaps.Count > 0) WriteGaps();
    }

    private void WriteSettings()
    {
        html.Write($"""<section id="tested"><h2>What was tested</h2><dl>""");
        foreach (var (name, value) in report.Tested) html.Write($"<dt>{name}</dt><dd>{value}</dd>");
        foreach (var (name, reason) in report.LeftOut) html.Write($"<dt>Left out</dt><dd><b>{name}</b>: {reason}</dd>");
        html.Write($"</dl>");
        if (report.Command is { } command)
            html.Write($"""<p class="note">This command repeats the check:</p><pre id="command">{command}</pre>""");
        html.Write($"</section>\n");
    }

    private void WriteFaults()
    {
        html.Write($"""
            <details id="faults"><summary>The injected faults</summary><div class="table"><table>
            <tr><th class="number">From</th><th class="number">Until</th><th>Kind</th><th>Fault</th></tr>
            """);
        foreach (var fault in report.Faults.Take(FaultsListedMax))
        {
            html.Write($"""
                <tr><td class="number">{TimeText.Seconds(fault.Begin)}</td>
                <td class="number">{(fault.End is { } end ? TimeText.Seconds(end) : "the end")}</td>
                <td class="short">{fault.Nemesis}</td><td>{fault.What}</td></tr>
                """);
        }

        html.Write($"</table></div>");
        if (report.Faults.Count > FaultsListedMax)
            html.Write($"""<p class="note">These are the first {FaultsListedMax} of {report.Faults.Count:N0}.</p>""");
        html.Write($"</details>");
    }

    private void WriteGaps()
    {
        html.Write($"""
            <section id="gaps"><h2>How long clients were affected</h2>
            <p class="note">A gap lasts from a call until it succeeds or, if it fails, until the next call of its kind
            does. An outage of only some keys therefore shows as failed calls rather than as a long gap. The percentiles
            are those of the completed calls.</p>
            <div class="table"><table><tr><th>Call</th><th class="number">Completed</th><th class="number">Failed</th>
            <th class="number">Unknown</th><th class="number">Median</th><th class="number">p99</th>
            <th class="number">Longest gap</th><th></th><th class="number">From</th><th>Faults during the gap</th></tr>
            """);
        var longest = report.Gaps.Where(gap => !gap.WaitsForOthers).Select(gap => gap.Length)
            .Append(TimeSpan.FromTicks(1)).Max();
        foreach (var gap in report.Gaps)
        {
            html.Write($"""
                <tr><td class="short"><span class="note">{gap.Workload}</span> {gap.Op}</td>
                <td class="number">{gap.Completed:N0}</td><td class="number">{gap.Failed:N0}</td>
                <td class="number">{gap.Unknown:N0}</td>
                <td class="number">{(gap.Completed > 0 ? TimeText.Duration(gap.Median) : "")}</td>
                <td class="number">{(gap.Completed > 0 ? TimeText.Duration(gap.P99) : "")}</td>
                """);
            if (gap.WaitsForOthers)
            {
                html.Write($"""<td colspan="4" class="note">This call waits for other clients by design.</td></tr>""");
                continue;
            }

            html.Write($"""
                <td class="number"><b>{gap.DescribeLength()}</b></td>
                <td class="meter"><div style="width:{gap.Length / longest * 100:0}%"></div></td>
                <td class="number">{TimeText.Seconds(gap.Begin)}</td><td>{gap.DescribeFaults()}</td></tr>
                """);
        }

        html.Write($"</table></div></section>\n");
    }
}
