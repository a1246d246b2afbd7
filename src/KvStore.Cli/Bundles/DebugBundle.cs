using System.Text;
using KvStore.Cli.Output;
using KvStore.Client.Diagnostics;

namespace KvStore.Cli.Bundles;

/// <summary>The contents of <c>kvctl debug bundle</c>.</summary>
internal sealed record DebugBundle(DateTimeOffset Time, KvInspection Inspection, KvEventList Events, KvSlowReport Slow)
{
    /// <summary>The parts that are missing from the reports of nodes that responded.</summary>
    public IEnumerable<(ulong Node, string Omission)> Omissions =>
        from node in Inspection.Nodes
        let id = node.Status.NodeId
        from omission in node.Omissions.Concat(Explain("events", Events.Missing, id))
            .Concat(Explain("slow calls", Slow.Missing, id))
        select (id, omission);

    /// <summary>
    /// Collects all reports concurrently, so that an unresponsive node delays the bundle by only one timeout.
    /// </summary>
    public static async Task<DebugBundle> CollectAsync(KvDiagnostics diagnostics, DateTimeOffset time,
        CancellationToken cancellationToken)
    {
        var inspection = diagnostics.InspectAsync(cancellationToken);
        var events = diagnostics.ListEventsAsync(null, cancellationToken);
        var slow = diagnostics.SlowAsync(null, cancellationToken);
        await Task.WhenAll(inspection, events, slow);
        return new DebugBundle(time, inspection.Result, events.Result, slow.Result);
    }

    public IEnumerable<(string Name, byte[] Content)> Files()
    {
        yield return ("summary.json", Print(Summary()));
        yield return ("events.txt", Print(EventTable.Of(Events, OutputFormat.Text), OutputFormat.Text));
        yield return ("events.json", Print(EventTable.Of(Events, OutputFormat.Json)));
        var keyless = new ReportCells(KeyEncoding.Utf8, OutputFormat.Json) { HidesKeys = true };
        yield return ("slow-calls.json", Print(new SlowTables(keyless).Of(Slow, Slow.Calls).Single()));
        foreach (var node in Inspection.Nodes)
        {
            var folder = $"node-{node.Status.NodeId}";
            yield return ($"{folder}/status.json", Print(RedactedViews.Of(node.Status)));
            if (node.Map is { } map) yield return ($"{folder}/map.json", Print(RedactedViews.Of(map)));
            if (node.Settings is { } settings)
                yield return ($"{folder}/settings.json",
                    Print(CommandOutput.One([.. settings.Select(each => (each.Key, (object?)each.Value))])));
            if (node.Metrics is { } metrics) yield return ($"{folder}/metrics.txt", Encoding.UTF8.GetBytes(metrics));
            if (node.Log is { } log)
                yield return ($"{folder}/log.txt", Encoding.UTF8.GetBytes(
                    string.Concat(log.Select(line => $"{EventTable.TimeOf(line.Time)} {line.Text}\n"))));
        }
    }

    private CommandOutput Summary() => CommandOutput.One(
        ("time", EventTable.TimeOf(Time)),
        ("kvctl_release", typeof(DebugBundle).Assembly.GetName().Version!.ToString(3)),
        ("nodes", CommandOutput.List(["node", "release", "ready", "clock_ahead_ms"],
            Inspection.Nodes.Select(node => new object?[]
            {
                node.Status.NodeId, node.Status.Version, node.Status.Ready, (long?)node.ClockAhead?.TotalMilliseconds,
            }))),
        ("missing", MissingNodes.Fields(Inspection.Missing)),
        ("omissions", CommandOutput.List(["node", "omission"],
            Omissions.Select(each => new object?[] { each.Node, each.Omission }))));

    private static IEnumerable<string> Explain(string part, IEnumerable<KvMissingNode> missing, ulong node) =>
        missing.Where(each => each.Node == node).Select(each => $"{part}: {each.Detail}");

    private static byte[] Print(CommandOutput result, OutputFormat format = OutputFormat.Json)
    {
        var content = new MemoryStream();
        using (var console = new CliConsole(content, TextWriter.Null, Stream.Null, _ => null))
            Printers.Print(result, format, console);
        return content.ToArray();
    }
}
