using KvStore.Jepsen.Reports;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;
using KvStore.Shared.Checks;

namespace KvStore.Jepsen.Checks;

/// <summary>Writes the report of <c>kvctl check</c>, and keeps the evidence of a run that did not pass.</summary>
internal sealed class CheckReport(CheckRequest request, CheckPlan plan, RunOptions options, RunResult result)
{
    private readonly IReadOnlyList<CallGap> _gaps = CallGaps.Of(result.Entries, result.Faults, options.Workload.Name);
    private readonly List<string> _failures = [];

    private IReadOnlyList<(string Faults, string Reason)> FaultsLeftOut => options.Store is null
        ? [.. result.Skipped, ("power cuts, disk faults and packet loss", "they need root and tools/jepsen")]
        : [("all faults", "the check does not disturb a running cluster")];

    private IReadOnlyList<(string Name, string Reason)> LeftOut =>
        [.. FaultsLeftOut, .. plan.LeftOut.Select(each => ($"the workload {each.Workload}", each.Reason))];

    private IEnumerable<CallGap> Outages => _gaps.Where(gap => !gap.WaitsForOthers);

    /// <summary>Fails before the run instead of after it. An existing file stays as it is.</summary>
    public static void RequireWritable(string file)
    {
        try
        {
            var existed = File.Exists(file);
            File.AppendAllText(file, "");
            if (!existed) File.Delete(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CheckException(CheckFailureKind.Usage,
                $"the report cannot be written: {e.Message} Choose another file with --report.");
        }
    }

    /// <param name="store">A description of the store that was checked.</param>
    public CheckResponse Write(string store, HistoryCheckResult judgement)
    {
        var explanation = result.Explanation ?? (request.ReadsStale ? StaleReadsNote() : null);
        var kept = result.Verdict == Verdict.Linearizable ? null : Save("History and logs", KeepEvidence);
        var report = Save("Report", () => WritePage(store, judgement, explanation));
        var (completed, failed, unknown) =
            (result.Count(Outcome.Completed), result.Count(Outcome.Failed), result.Count(Outcome.Unknown));
        string?[] lines =
        [
            result.Verdict == Verdict.Linearizable || judgement.Verdict != Verdict.Linearizable
                ? result.Evidence.TrimEnd() : null,
            $"{completed} operations completed, {failed} failed and {unknown} have an unknown outcome.",
            $"Faults: {Faults()}",
            .. LeftOut.Select(each => $"Left out: {each.Name} ({each.Reason})"),
            Outages.Any() ? "Longest gap for each kind of call:" : null,
            .. Outages.Select(gap => $"  {gap with { Faults = [] }}"),
            report, kept, explanation, $"{result.Verdict}",
        ];
        var findings = new CheckFindings($"{result.Verdict}", explanation, string.Join('\n', lines.OfType<string>()),
            completed, failed, unknown, result.Faults.Count,
            [.. FaultsLeftOut.Select(each => new CheckOmission(each.Faults, each.Reason))], [.. plan.LeftOut],
            [.. Outages.Select(gap =>
                new CheckGap(gap.Workload, gap.Op, (long)gap.Length.TotalMilliseconds, gap.Begin / 1_000_000))]);
        return new(findings, _failures.Count == 0 ? null : new(CheckFailureKind.Other, string.Join(' ', _failures)));
    }

    /// <returns>The line that names the saved path, or null after a failure, which must not hide the verdict.</returns>
    private string? Save(string title, Func<string> write)
    {
        try
        {
            return $"{title}: {write()}";
        }
        catch (Exception e)
        {
            _failures.Add($"The {title.ToLowerInvariant()} could not be saved: {e.Message}");
            return null;
        }
    }

    private string WritePage(string store, HistoryCheckResult judgement, string? explanation)
    {
        ReportPage.Write(request.ReportFile, new RunReport
        {
            Verdict = result.Verdict, Judgement = judgement, Explanation = explanation, Command = request.Command,
            HistoryFile = Path.Combine(options.Directory, "history.jsonl"), LeftOut = LeftOut,
            Entries = result.Entries, Faults = result.Faults, Gaps = _gaps,
            Tested =
            [
                ("Store", store),
                .. plan.Workloads.Select(workload => ($"Workload {workload.Name}", workload.Summary)),
                ("Clients", $"{options.Clients}, with at most {request.Rate} operations per second together"
                    + (request.ReadsStale ? ", and with stale reads" : "")),
                ("Faults", Faults()), ("Seed", $"{request.Seed}"),
            ],
        });
        return request.ReportFile;
    }

    /// <summary>Copies the histories and the nodes' logs beside the report, and returns their directory.</summary>
    private string KeepEvidence()
    {
        var kept = Path.ChangeExtension(request.ReportFile, null) + "-files";
        var logs =
            Directory.EnumerateDirectories(options.Directory, "node-*").Select(home => Path.Combine(home, "log"));
        foreach (var file in Directory.EnumerateFiles(options.Directory, "*.jsonl").Concat(logs.Where(File.Exists)))
        {
            var copy = Path.Combine(kept, Path.GetRelativePath(options.Directory, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy, overwrite: true);
        }
        return kept;
    }

    private string Faults() => result.Faults.Count == 0 ? "none" : string.Join(", ",
        result.Faults.CountBy(fault => fault.Nemesis).OrderBy(kind => kind.Key, StringComparer.Ordinal)
            .Select(kind => $"{kind.Value} {kind.Key}{(kind.Value == 1 ? "" : "s")}"));

    private string StaleReadsNote() => result.Verdict == Verdict.Linearizable
        ? "The clients used stale reads, but none of them reached a replica that was behind."
        : "The clients used stale reads, which are not linearizable, so a violation was expected.";
}
