using System.Globalization;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports;

/// <summary>Writes the page, latency chart and results of a run to its directory, and prints a summary.</summary>
internal static class Report
{
    public static void Write(RunOptions options, RunResult result, HistoryCheckResult judgement, TextWriter output)
    {
        ReportPage.Write(Path.Combine(options.Directory, "timeline.html"), OfRun(options, result, judgement));
        File.WriteAllText(Path.Combine(options.Directory, "latency.svg"),
            LatencyChart.Draw(result.Entries, result.Faults));
        File.WriteAllText(Path.Combine(options.Directory, "results.json"), ResultsJson.Write(options, result));
        output.WriteLine(result.Evidence);
        output.WriteLine(
            Line($"{result.Faults.Count} faults; {result.Count(Outcome.Completed)} operations done, {result.Count(Outcome.Failed)} failed, {result.Count(Outcome.Unknown)} unknown"));
        output.WriteLine(
            $"done/failed/unknown: {string.Join(", ", result.Entries.GroupBy(e => e.Op, StringComparer.Ordinal).OrderBy(kind => kind.Key, StringComparer.Ordinal).Select(Kind))}");
        if (result.Failover.Times.Count > 0)
            output.WriteLine(
                Line($"leader killed: next acknowledged write of its group after p50 {result.Failover.P50.TotalMilliseconds:0} ms, p99 {result.Failover.P99.TotalMilliseconds:0} ms ({result.Failover.Times.Count} times)"));
        if (result.Recovery.Times.Count > 0)
            output.WriteLine(
                Line($"fault over: calls succeeded again in every group after p50 {result.Recovery.P50.TotalMilliseconds:0} ms, at most {result.Recovery.Max.TotalMilliseconds:0} ms ({result.Recovery.Times.Count} times)"));
        output.WriteLine(
            $"timeline {Path.Combine(options.Directory, "timeline.html")}, latency {Path.Combine(options.Directory, "latency.svg")}");
    }

    /// <summary>Returns the report of a recorded history that was checked without a cluster.</summary>
    public static RunReport OfHistory(string file, string workload, Verdict verdict, HistoryCheckResult judgement) =>
        new()
        {
            Verdict = verdict,
            Judgement = judgement,
            HistoryFile = file,
            Explanation = verdict == judgement.Verdict ? null : "No operation succeeded.",
            Tested = [("History", file), ("Workload", workload)],
            Command = CommandOf(["check", file, "--workload", workload]),
        };

    public static RunReport OfRun(RunOptions options, RunResult result, HistoryCheckResult judgement) => new()
    {
        Verdict = result.Verdict,
        Judgement = judgement,
        HistoryFile = Path.Combine(options.Directory, "history.jsonl"),
        Explanation = result.Reason is { } reason ? $"The run had a problem: {reason}." : null,
        Tested = [.. Settings(options)],
        LeftOut = result.Skipped,
        Command = CommandOf(["run", .. WithoutOptions(options.Arguments, "--out", "--seed"), "--seed",
            Line($"{options.Seed}")]),
        Entries = result.Entries,
        Faults = result.Faults,
        Gaps = CallGaps.Of(result.Entries, result.Faults, options.Workload.Name),
    };

    private static IEnumerable<(string Name, string Value)> Settings(RunOptions options)
    {
        yield return ("Workload", options.Workload.Name);
        yield return ("Faults", options.NemesisNames);
        yield return ("Nodes", Line($"{options.Nodes}{(options.Regions is { } regions ? $" in {regions}" : "")}"));
        yield return ("Clients", Line($"{options.Clients}"));
        yield return ("Duration", Line($"{options.Time.TotalSeconds:0.#} s"));
        yield return ("Seed", Line($"{options.Seed}"));
        if (options.Plant is { } plant) yield return ("Planted bug", plant);
    }

    /// <summary>Removes options that take a value, in the forms <c>--name value</c> and <c>--name=value</c>.</summary>
    private static IEnumerable<string> WithoutOptions(IReadOnlyList<string> arguments, params string[] names) =>
        arguments.Where((argument, i) =>
            !names.Contains(argument.Split('=')[0]) && (i == 0 || !names.Contains(arguments[i - 1])));

    private static string CommandOf(IEnumerable<string> arguments) =>
        string.Join(' ', arguments.Prepend("tools/jepsen").Select(word =>
            word.Length > 0 && word.All(c => char.IsAsciiLetterOrDigit(c) || "+,-./:=_".Contains(c))
                ? word : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'"));

    private static string Kind(IGrouping<string, Entry> kind) =>
        Line($"{kind.Key} {kind.Count(e => e.Outcome == Outcome.Completed)}/{kind.Count(e => e.Outcome == Outcome.Failed)}/{kind.Count(e => e.Outcome == Outcome.Unknown)}");

    private static string Line(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
