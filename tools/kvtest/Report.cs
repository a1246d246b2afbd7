using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.TestRunner;

/// <summary>Prints the result of each part as soon as it ends, with the whole log if it failed.</summary>
internal sealed class Report(CpuAccounts cpu)
{
    private const int CauseLinesMax = 12, CauseLineLengthMax = 300;

    private readonly bool _forbidsSkipping = Environment.GetEnvironmentVariable("KVSTORE_REQUIRE_INTEROP") == "1";
    private readonly List<(Outcome Outcome, Counts Counts, string[] Details)> _results = [];

    private int Seconds => (int)cpu.Elapsed.TotalSeconds;

    public void AddBuild(Outcome outcome)
    {
        if (outcome.ExitCode == 0) Add(outcome, new(), "built", []);
        else Add(outcome, new(Failed: 1), "FAILED", outcome.Log);
    }

    public void AddProject(Outcome outcome)
    {
        var summary = Regex.Match(string.Join('\n', outcome.Log),
            "Failed: +(?<failed>[0-9]+), Passed: +(?<passed>[0-9]+), Skipped: +(?<skipped>[0-9]+)");
        int Count(string name) =>
            summary.Success ? int.Parse(summary.Groups[name].Value, CultureInfo.InvariantCulture) : 0;
        var (passed, failed, skipped) = (Count("passed"), Count("failed"), Count("skipped"));
        // The test host crashed, or found no tests.
        if (failed == 0 && (outcome.ExitCode != 0 || passed == 0)) failed = 1;
        Add(outcome, new(passed, failed, skipped), $"{passed} passed, {failed} failed, {skipped} skipped",
            failed > 0 ? outcome.Log : Lines(outcome, @"^\s+Skipped "));
    }

    /// <summary>A script starts its figures with "= ", and what it could not do here with "skipped ".</summary>
    public void AddScript(Outcome outcome)
    {
        var skipped = Lines(outcome, "^skipped ").Count();
        var notes = Lines(outcome, "^(= |skipped )");
        var failure = new Counts(Failed: 1, Skipped: skipped);
        if (outcome.ExitCode != 0)
            Add(outcome, failure, $"FAILED with exit code {outcome.ExitCode}", outcome.Log);
        else if (skipped > 0 && _forbidsSkipping)
            Add(outcome, failure, "FAILED", [.. notes, "Nothing may be skipped while KVSTORE_REQUIRE_INTEROP is set."]);
        else
            Add(outcome, new(Passed: 1, Skipped: skipped), "passed", notes);
    }

    public void AddNotRun(Part part) =>
        Add(new(part.Name, 1, 0, []), new(Failed: 1), "FAILED", ["It did not run, because a build failed."]);

    public Outcome? OutcomeOf(string name) => _results.Find(result => result.Outcome.Name == name).Outcome;

    /// <summary>Prints the totals, and returns the exit code of the run.</summary>
    public int Finish()
    {
        var passed = _results.Sum(result => result.Counts.Passed);
        var failed = _results.Sum(result => result.Counts.Failed);
        var failedParts = _results.Where(result => result.Counts.Failed > 0).ToList();

        // The causes are repeated, because a CI service may keep only the end of the output.
        foreach (var (outcome, _, details) in failedParts)
            foreach (var line in CauseIn(details))
                Console.WriteLine($"{outcome.Name}| {line[..Math.Min(line.Length, CauseLineLengthMax)]}");
        if (failed > 0)
            Console.WriteLine($"failed parts: {string.Join(' ', failedParts.Select(part => part.Outcome.Name))}");

        Console.WriteLine($"total: {Seconds} s, {_results.Sum(result => result.Counts.Skipped)} skipped");
        Console.WriteLine($"{passed} passed, {failed} failed");
        return failed == 0 && passed > 0 ? 0 : 1;
    }

    /// <summary>Returns the message of the first failed xunit test, or otherwise the end of the log.</summary>
    private static IEnumerable<string> CauseIn(string[] log) =>
        Array.FindIndex(log, line => line.StartsWith("  Failed ", StringComparison.Ordinal)) is >= 0 and var first
            ? log.Skip(first).Take(CauseLinesMax) : log.TakeLast(CauseLinesMax);

    private static IEnumerable<string> Lines(Outcome outcome, string pattern) =>
        outcome.Log.Where(line => Regex.IsMatch(line, pattern));

    private void Add(Outcome outcome, Counts counts, string status, IEnumerable<string> details)
    {
        lock (_results)
        {
            _results.Add((outcome, counts, [.. details]));
            Console.WriteLine($"{outcome.Name}: {status} in {outcome.Seconds} s, after {Seconds} s of the run");
            foreach (var line in details) Console.WriteLine(line);
        }
    }

    private sealed record Counts(int Passed = 0, int Failed = 0, int Skipped = 0);
}
