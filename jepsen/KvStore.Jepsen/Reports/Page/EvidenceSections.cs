using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;
using KvStore.Linearizability.Counterexamples;

namespace KvStore.Jepsen.Reports.Page;

/// <summary>Writes the sections that show operations of the history.</summary>
internal sealed class EvidenceSections(Html html, RunReport report)
{
    private const int BarsMax = 150, SentenceLengthMax = 1_000;

    private readonly OperationTables _tables = new(html);

    /// <summary>The time of the first violation that was written, or null if it has none.</summary>
    public long? ViolationTime { get; private set; }

    private HistoryCheckResult Judgement => report.Judgement;

    private string File => Judgement.File ?? report.HistoryFile;

    public void WriteViolation()
    {
        var drawn = Judgement.Drawn;
        foreach (var anomaly in Judgement.Anomalies)
            WriteAnomaly($"{anomaly.Name}: {anomaly.Meaning}", anomaly.Operations, anomaly.Edges, anomaly.Reasons);
        if (Judgement.Anomalies.Count > 0) return;
        if (drawn.Violation is null || !Judgement.Text.StartsWith(drawn.Summary, StringComparison.Ordinal))
            WriteFinding();
        if (drawn.Violation is not { } violation) return;
        WriteCounterexample(violation, drawn.History);
        if (drawn.FindAnomalies().FirstOrDefault(anomaly => anomaly.Edges.Count > 0) is { } cycle)
            WriteAnomaly($"A cycle of transactions: {cycle.Name}", cycle.Operations, cycle.Edges, []);
    }

    /// <summary>Shows the start of a history without a violation, or of the first keys that stayed undecided.</summary>
    public void WriteFirstOperations()
    {
        var (subject, bars) = Judgement.Drawn switch
        {
            { Unresolved: [var undecided, ..] } drawn =>
                ("the keys that stayed undecided", First(drawn.History.On(undecided.Keys))),
            _ when report.Entries.Count > 0 =>
                ("the run", [.. report.Entries.OrderBy(entry => entry.Call).Take(BarsMax).Select(TimelineBar.Of)]),
            var drawn => ("the history", First(drawn.History.Operations)),
        };
        if (bars.Count == 0) return;
        html.Write($"""<section id="operations"><details><summary>The first operations of {subject}</summary>""");
        Timeline.Write(html, bars);
        html.Write($"</details></section>\n");

        static List<TimelineBar> First(IEnumerable<Operation> operations) =>
            [.. operations.OrderBy(operation => operation.Call).Take(BarsMax).Select(TimelineBar.Of)];
    }

    private void WriteCounterexample(Violation violation, History history)
    {
        var example = Counterexample.Of(violation, history);
        var bars = example.Operations.Select(operation =>
        {
            var step = example.Order.FirstOrDefault(each => ReferenceEquals(each.Operation, operation));
            return BarOf(operation, example, step?.Number ?? 0) with { ValueAfter = step?.ValueAfter };
        }).ToList();
        html.Write($"""
            <section id="counterexample">
            <h2>{(example.IsMinimal ? "The smallest counterexample" : "The violation")}</h2>
            <p class="reason">{example.Reason}</p>
            """);
        Timeline.Write(html, bars);
        var rows = bars.OrderBy(bar => (bar.Step == 0, bar.Step, bar.Role is not BarRole.Offending));
        _tables.Write([.. rows], [example.Key], example.Order.Count > 0 ? example.Key : null);
        WriteOrigin(example.Offending.Call, example.Offending.Return!.Value, example.IsMinimal
            ? "These operations contradict each other, and no other operation could resolve that. "
            : "These operations are the end of the longest valid order, and those around it. ");
        WriteSurroundings(violation, history, example);
        html.Write($"</section>\n");
    }

    private void WriteSurroundings(Violation violation, History history, Counterexample example)
    {
        var earlier = history.On(violation.Keys).Where(operation => operation.Call <= example.Offending.Return)
            .OrderBy(operation => operation.Call).ToList();
        var shown = earlier.TakeLast(BarsMax).Concat(example.Operations)
            .ToHashSet<Operation>(ReferenceEqualityComparer.Instance);
        if (shown.Count == example.Operations.Count) return;
        var steps = new Dictionary<Operation, int>(ReferenceEqualityComparer.Instance);
        foreach (var (index, step) in violation.LongestPrefix.Index())
            if (shown.Contains(step.Operation)) steps[step.Operation] = index + 1;
        html.Write($"""
            <details id="surroundings"><summary>The operations on the affected keys before the violation</summary>
            <p class="note">The drawing has {shown.Count:N0} of {earlier.Union(shown, shown.Comparer).Count():N0}
            operations. The numbers are their steps in the longest valid order of the whole history.</p>
            """);
        Timeline.Write(html, [.. shown.Select(each => BarOf(each, example, steps.GetValueOrDefault(each)))]);
        html.Write($"</details>");
    }

    private static TimelineBar BarOf(Operation operation, Counterexample example, int step)
    {
        var (bar, offending) = (TimelineBar.Of(operation), example.Offending);
        var role = ReferenceEquals(operation, offending) ? BarRole.Offending
            : example.Writers.Contains(operation, ReferenceEqualityComparer.Instance) ? BarRole.Source
            : step > 0 ? BarRole.Placed
            : bar.Call <= offending.Return && (bar.End ?? long.MaxValue) >= offending.Call ? BarRole.Neighbour
            : BarRole.Other;
        return bar with { Role = role, Step = step };
    }

    private void WriteAnomaly(string title, IReadOnlyList<Operation> operations, IReadOnlyList<DependencyEdge> edges,
        IReadOnlyList<string> reasons)
    {
        List<TimelineBar> bars = [.. operations.Select((operation, index) =>
            TimelineBar.Of(operation) with { Role = BarRole.Involved, Name = $"T{index + 1}" })];
        html.Write($"""<section class="anomaly"><h2>{title}</h2>""");
        if (edges.Count > 0)
        {
            var demand = bars.Count == 2 ? "two operations must precede the other"
                : $"{bars.Count} operations must precede the next, and the last must precede the first";
            html.Write($"""<p class="reason">Each of these {demand}, so no order explains their results.</p>""");
            CycleGraph.Write(html, bars, edges);
        }
        else
        {
            html.Write($"""<p class="reason">{string.Join(' ', reasons).Abbreviate(SentenceLengthMax)}</p>""");
        }

        _tables.Write([.. bars.Take(CycleGraph.ExplainedMax)], edges.Select(edge => edge.Key).ToHashSet());
        if (bars.Count <= CycleGraph.NodesMax) Timeline.Write(html, bars);
        WriteOrigin(bars);
        html.Write($"</section>\n");
    }

    /// <summary>Shows the violation of an invariant, such as that of a lock, a lease or a watch.</summary>
    private void WriteFinding()
    {
        var finding = Judgement.Text.Split('\n')[0].TrimEnd();
        var prefix = $"{Verdict.NotLinearizable}: ";
        if (finding.StartsWith(prefix, StringComparison.Ordinal)) finding = finding[prefix.Length..];
        html.Write($"""<section id="finding"><h2>The violation</h2>""");
        html.Write($"""<p class="reason">{finding.Abbreviate(SentenceLengthMax)}</p>""");
        if (CitedLines.Of(Judgement.Drawn.Violation is null ? Judgement.Text : finding, File) is [_, ..] bars)
        {
            Timeline.Write(html, bars);
            _tables.Write(bars, []);
            WriteOrigin(bars.FindAll(bar => bar.Role is BarRole.Cited));
        }

        html.Write($"</section>\n");
    }

    // The violation becomes visible with the last of its operations.
    private void WriteOrigin(List<TimelineBar> bars)
    {
        if (bars.MaxBy(bar => bar.Call) is { } last) WriteOrigin(last.Call, last.Return ?? last.Call, "");
    }

    private void WriteOrigin(long call, long returned, string introduction)
    {
        ViolationTime ??= returned;
        html.Write($"""<p class="note">{introduction}The line numbers refer to {Path.GetFileName(File)}.""");
        if (report.Faults.During(call, returned) is [_, ..] active)
            html.Write($" Faults at that time: {FaultText.List(active)}.");
        else if (report.Faults.LastOrDefault(fault => fault.End < call) is { } last)
            html.Write($" The last earlier fault was \"{last.What}\", until {TimeText.Seconds(last.End!.Value)}.");
        html.Write($"</p>");
    }
}
