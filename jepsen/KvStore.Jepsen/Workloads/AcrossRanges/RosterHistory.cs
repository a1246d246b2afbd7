using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>Checks that every snapshot and every committed transaction saw one or two members in a roster.</summary>
internal static class RosterHistory
{
    public const string Change = "change", Snapshot = "snapshot";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var answered = HistoryFile.Read(file)
            .Where(entry => entry is { Outcome: Outcome.Completed, Op: Change or Snapshot }).ToList();
        cancellationToken.ThrowIfCancellationRequested();
        if (answered.Find(entry => HistoryFile.Interpret(file, entry, CountMembers) is not (1 or 2)) is { } broken)
        {
            return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable,
                $"the {broken.Op} in line {broken.Line} found {CountMembers(broken)} members in roster {broken.In} "
                + $"instead of one or two: {broken.Out!.ToJsonString()}", [broken]);
        }

        var changes = answered.Count(entry => entry.Op == Change);
        return changes == 0 ? HistoryCheckResult.OfInvariant(Verdict.Unknown, "no transaction committed", [])
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable,
                $"{changes} transactions and {answered.Count - changes} snapshots found one or two members", answered);
    }

    private static int CountMembers(Entry entry) =>
        (entry.Out as JsonArray)?.Count ?? throw new FormatException("expected a list of members");
}
