using KvStore.Jepsen.Ageing;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Suite;

/// <summary>One line of the table of fault runs.</summary>
/// <param name="Group">The name that selects the run, together with related runs.</param>
/// <param name="Condition">The expected outcome.</param>
/// <param name="Command">The fault runner's command and its options.</param>
internal sealed record SuiteRun(string Group, SuiteCondition Condition, string[] Command)
{
    /// <exception cref="UsageException">A line is malformed.</exception>
    public static List<SuiteRun> Parse(IEnumerable<string> lines) =>
    [
        .. from line in lines
           where !string.IsNullOrWhiteSpace(line) && !line.StartsWith('#')
           select line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [var name, var condition, _, ..] words
               && Enum.TryParse<SuiteCondition>(condition, ignoreCase: true, out var parsed)
               ? new SuiteRun(name, parsed, words[2..])
               : throw new UsageException($"'{line}': expected a group, then pass, root or violation, then a command"),
    ];

    /// <summary>
    /// Whether the run had its expected outcome. If a violation is expected, the last line of output decides. The exit
    /// code cannot decide, because it is 1 both for a violation and for a run that could not finish.
    /// </summary>
    public bool Accepts(int exitCode, string lastLine) =>
        Condition == SuiteCondition.Violation
            ? lastLine is nameof(Verdict.NotLinearizable) or AgeingSoak.GrowthVerdict : exitCode == 0;
}
