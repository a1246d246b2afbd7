using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// Checks pairs of keys that every transaction increments together. The keys of a pair are always equal, and no two
/// increments return the same count. A returned count must include all writes that were acknowledged or observed before
/// the call, and no write that failed or started after the response.
/// </summary>
internal static class HotKeyHistory
{
    /// <summary>Operations whose output is the values of both keys afterwards.</summary>
    public const string Increment = "incr", Get = "get";

    /// <summary>A blind increment, which has no result.</summary>
    public const string Add = "add";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var entries = HistoryFile.Read(file);
        foreach (var pair in entries.GroupBy(entry => entry.Key, StringComparer.Ordinal))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (FindViolation(file, [.. pair]) is var (entry, violation))
                return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable,
                    $"the {entry.Op} in line {entry.Line} {violation}", [entry]);
        }
        var committed = entries.Where(entry => entry is { Op: Increment or Add, Outcome: Outcome.Completed }).ToList();
        return committed.Count == 0 ? HistoryCheckResult.OfInvariant(Verdict.Unknown, "no transaction committed", [])
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable, $"{committed.Count} transactions counted once",
            committed);
    }

    private static (Entry Entry, string Violation)? FindViolation(string file, List<Entry> entries)
    {
        var answered = entries.Where(entry => entry.Outcome == Outcome.Completed).OrderBy(e => e.Return).ToList();
        var called = entries.Where(entry => entry.Op != Get && entry.Outcome != Outcome.Failed)
            .Select(entry => entry.Call).Order().ToList();
        var results = new HashSet<long>();
        var (returned, acknowledged, seen) = (0, 0L, 0L);
        foreach (var entry in answered.Where(entry => entry.Op != Add).OrderBy(entry => entry.Call))
        {
            for (; answered[returned].Return < entry.Call; returned++)
            {
                if (answered[returned].Op != Get) acknowledged++;
                if (answered[returned].Op != Add) seen = Math.Max(seen, Read(answered[returned]).First);
            }
            var (count, twin) = Read(entry);
            var least = Math.Max(acknowledged, seen) + (entry.Op == Increment ? 1 : 0);
            if (count != twin) return (entry, $"found the unequal values {count} and {twin}");
            if (entry.Op == Increment && !results.Add(count)) return (entry, $"is the second to return {count}");
            if (count < least) return (entry, $"found {count}, but earlier answers require at least {least}");
            if (count > called.Count || (count > 0 && called[(int)count - 1] > entry.Return))
                return (entry, $"found {count}, but fewer writes can have taken effect");
        }
        return null;

        (long First, long Second) Read(Entry entry) => HistoryFile.Interpret(file, entry, ValuesOf);
    }

    private static (long, long) ValuesOf(Entry entry) => entry.Out is JsonArray and [{ } first, { } second]
        ? (first.GetValue<long>(), second.GetValue<long>()) : throw new FormatException("expected two numbers");
}
