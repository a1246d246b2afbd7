using System.CommandLine;
using KvStore.Jepsen.Reports;
using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Runs;

/// <summary>The <c>check</c> command, which runs a workload's checker on a recorded history.</summary>
internal static class CheckCommand
{
    public const string Usage = "check FILE [--workload NAME] [--timeline FILE.html]";

    private static readonly ToolCommand Line = new("check");
    private static readonly Option<string?>
        WorkloadOption = Line.Text("--workload"),
        TimelineOption = Line.Text("--timeline");

    /// <returns>The exit code: 0 if the history is linearizable, and 1 if it is not or the result is unknown.</returns>
    /// <exception cref="UsageException">An option is invalid, or a line of the history is malformed.</exception>
    public static int Run(IReadOnlyList<string> rest, TextWriter output, CancellationToken cancellationToken)
    {
        if (rest.Count == 0 || rest[0].StartsWith("--", StringComparison.Ordinal))
            throw new UsageException($"usage: {Usage}");
        var file = rest[0];
        var parsed = Line.ParseOrThrow([.. rest.Skip(1)]);
        var workload = WorkloadList.Find(parsed.GetValue(WorkloadOption) ?? "register");
        HistoryCheckResult judgement;
        try
        {
            judgement = workload.Judge(file, cancellationToken);
        }
        catch (HistoryFormatException e)
        {
            throw new UsageException(e.Message);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"{file}: cannot be read: {e.Message}");
        }

        output.WriteLine(judgement.Text);
        // A history without any successful operation proves nothing.
        var verdict = judgement is { Verdict: Verdict.Linearizable, Drawn.History.CompletedCount: 0 }
            ? Verdict.Unknown : judgement.Verdict;
        if (parsed.GetValue(TimelineOption) is { } page)
            ReportPage.Write(page, Report.OfHistory(file, workload.Name, verdict, judgement));
        output.WriteLine(verdict == judgement.Verdict ? $"{verdict}" : $"{verdict} (no operation succeeded)");
        return verdict == Verdict.Linearizable ? 0 : 1;
    }
}
