using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Checks that work items take effect exactly once. An item whose submission was acknowledged must have taken effect,
/// an item whose submission failed must not have, and no item may take effect twice. A cron job that is scheduled for
/// every second must not skip any second.
/// </summary>
internal static class ExactlyOnceHistory
{
    /// <summary>The operation that submits a work item. Its key is the item's name.</summary>
    public const string Submit = "submit";

    /// <summary>The final read. Its output is an object with the number of effects for each name.</summary>
    public const string Count = "count-effects";

    /// <summary>The name prefix of the cron job's occurrences, which is followed by the Unix time in seconds.</summary>
    public const string Tick = "tick@";

    public static async Task<JsonObject> ReadCountsAsync(KvClient client, string prefix)
    {
        var counts = new JsonObject();
        await foreach (var entry in client.ScanAsync(prefix))
            counts[entry.KeyText[prefix.Length..]] = long.Parse(entry.ValueText, CultureInfo.InvariantCulture);
        return counts;
    }

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var entries = HistoryFile.Read(file);
        var submitted = entries.Where(entry => entry.Op == Submit).DistinctBy(entry => entry.Key)
            .ToDictionary(entry => entry.Key, entry => entry.Outcome);
        var (verdict, text) =
            entries.LastOrDefault(entry => entry is { Op: Count, Outcome: Outcome.Completed })?.Out is not
                JsonObject counts ? (Verdict.Unknown, "the history has no final count")
            : Violations(submitted, counts).FirstOrDefault() is { } violation ? (Verdict.NotLinearizable, violation)
            : (Verdict.Linearizable, $"{counts.Count} effects happened exactly once");
        return new HistoryCheckResult(verdict, $"{verdict}: {text}",
            LinearizabilityChecker.Check(History.Of([]), cancellation: cancellationToken));
    }

    private static IEnumerable<string> Violations(Dictionary<string, Outcome> submitted, JsonObject counts)
    {
        var seconds = new SortedSet<long>();
        foreach (var (name, count) in counts)
        {
            if (count?.ToJsonString() != "1") yield return $"{name} took effect {count} times";
            if (name.StartsWith(Tick, StringComparison.Ordinal)
                && long.TryParse(name.AsSpan(Tick.Length), CultureInfo.InvariantCulture, out var second))
                seconds.Add(second);
            else if (submitted.GetValueOrDefault(name, Outcome.Failed) == Outcome.Failed)
                yield return $"{name} took effect, but it was not submitted or its submission failed";
        }
        foreach (var (name, outcome) in submitted)
            if (outcome == Outcome.Completed && !counts.ContainsKey(name)) yield return $"{name} was lost";
        foreach (var second in seconds)
            if (second != seconds.Max && !seconds.Contains(second + 1)) yield return $"{Tick}{second + 1} was lost";
    }
}
