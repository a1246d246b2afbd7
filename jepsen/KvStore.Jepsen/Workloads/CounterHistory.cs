using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Checks counter histories with the register checker, by treating an increment that returned v as a compare-and-swap
/// from v−1 to v.
/// </summary>
/// <remarks>
/// An increment with an unknown outcome returned no value, so one must be inferred. Every value up to the largest
/// observed value was produced by some increment. The values that no completed increment returned must therefore come
/// from the unknown increments. The smallest such value is assigned to the unknown increment that was called first, and
/// so on. This choice rejects no valid history, because two increments that could each have produced the other's value
/// are interchangeable.
/// </remarks>
internal static class CounterHistory
{
    public const string Increment = "incr";
    public const string Get = "get";

    /// <summary>The repetition of an increment under its idempotency key. Its request is the first result.</summary>
    public const string Repeat = "repeat";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var (operations, entries) = (new List<Operation>(), HistoryFile.Read(file));
        var changed = entries.Where(
            e => e is { Op: Repeat, Outcome: Outcome.Completed } && !JsonNode.DeepEquals(e.In, e.Out)).ToList();
        if (changed is [var first, ..])
            return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable,
                $"{changed.Count} repeated increments were applied again; the one in line {first.Line} returned "
                + $"{first.In} and then {first.Out}", [first]);
        foreach (var key in entries.GroupBy(e => e.Key, StringComparer.Ordinal))
            AsSwaps(file, [.. key], operations);
        return HistoryCheckResult.Of(History.Of(operations), cancellationToken);
    }

    private static void AsSwaps(string file, IReadOnlyList<Entry> entries, List<Operation> operations)
    {
        var made = new HashSet<long>();
        var unknown = new List<Entry>();
        var largest = 0L;
        foreach (var entry in entries)
        {
            if (entry.Outcome == Outcome.Failed) continue;
            switch (entry.Op, entry.Outcome)
            {
                case (Increment, Outcome.Completed):
                    var value = Number(file, entry)
                        ?? throw Broken(file, entry, "an increment needs the value after it");
                    operations.Add(Swap(entry, value).Swapped(entry.Return));
                    made.Add(value);
                    largest = Math.Max(largest, value);
                    break;
                case (Increment, _):
                    unknown.Add(entry);
                    break;
                case (Get, Outcome.Completed):
                    var found = Number(file, entry);
                    operations.Add(
                        Operation.Get(entry.Client, entry.Key, entry.Call).ReturnedValue(found is { } v
                            ? Value.Of(v) : Value.Absent, entry.Return) with
                        {
                            Line = entry.Line,
                        });
                    largest = Math.Max(largest, found ?? 0);
                    break;
                case (Get or Repeat, _):
                    break;
                default:
                    throw Broken(file, entry, $"a counter has no operation \"{entry.Op}\"");
            }
        }

        var next = 1L;
        foreach (var entry in unknown.OrderBy(e => e.Call))
        {
            while (made.Contains(next)) next++;
            if (next > largest) return;
            operations.Add(Swap(entry, next++).Abandoned(entry.Return));
        }
    }

    private static Operation Swap(Entry entry, long value) =>
        Operation.CompareAndSwap(entry.Client, entry.Key, value == 1 ? Value.Absent : Value.Of(value - 1),
            Value.Of(value), entry.Call) with
        {
            Line = entry.Line,
        };

    private static long? Number(string file, Entry entry) => entry.Out switch
    {
        null => null,
        JsonValue value when value.GetValueKind() == JsonValueKind.Number && value.TryGetValue<long>(out var number) =>
            number,
        _ => throw Broken(file, entry, "\"out\" must be a whole number or null"),
    };

    private static UsageException Broken(string file, Entry entry, string reason) =>
        new($"{file}:{entry.Line}: {reason}");
}
