using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Checks lock histories. (1) An acquisition that starts after another has completed receives a greater token. (2) A
/// write is rejected if it starts after an acquisition with a newer token has completed. (3) The tokens of a key's
/// writes never decrease in revision order. (4) No two accepted writes of a key contain the same number, which would be
/// a lost update. (5) The reads and writes of the keys are linearizable, ignoring rejected writes.
/// </summary>
internal static class LockHistory
{
    public const string Acquire = "acquire", Get = "get", Write = "write";

    /// <summary>
    /// Returns the value that a critical section writes: the incremented number, followed by the token to make the
    /// value unique.
    /// </summary>
    public static string Next(string? found, ulong token) =>
        string.Create(CultureInfo.InvariantCulture, $"{(found is null ? 1 : NumberOf(found) + 1)} by {token}");

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var entries = HistoryFile.Read(file);
        var acquisitions =
            entries.Where(e => e is { Op: Acquire, Outcome: Outcome.Completed })
                .Select(e => new Acquisition(e.Key, Number(file, e, e.Out), e)).ToList();
        var writes =
            entries.Where(e => e is { Op: Write, Outcome: Outcome.Completed }).Select(e =>
                CriticalSectionWrite.Of(file, e))
                .ToList();
        var wrong = FindNonIncreasingToken(acquisitions) ?? OldTokensAccepted(acquisitions, writes)
            ?? WrongOrder(writes);
        if (wrong is not null)
            return new HistoryCheckResult(Verdict.NotLinearizable, $"{Verdict.NotLinearizable}: {wrong.Reason}",
                HistoryCheckResult.Of(Registers(entries.Where(e => e.Key == wrong.Key)), cancellationToken).Drawn);
        // Reads must observe the accepted writes in order, and must never observe a rejected write.
        var read = HistoryCheckResult.Of(Registers(entries), cancellationToken);
        if (read.Verdict != Verdict.Linearizable) return read;
        var refused = entries.Count(e => e is { Op: Write, Outcome: Outcome.Failed });
        var summary =
            string.Create(CultureInfo.InvariantCulture,
                $"{Verdict.Linearizable}: {acquisitions.Count} critical sections, {writes.Count} writes accepted, {refused} refused");
        return new HistoryCheckResult(Verdict.Linearizable, summary, read.Drawn);
    }

    public static ulong Number(string file, Entry entry, JsonNode? node) =>
        node is JsonValue value && value.TryGetValue<ulong>(out var number)
        ? number
        : throw new UsageException($"{file}:{entry.Line}: \"{entry.Op}\" needs a whole number");

    /// <summary>
    /// Finds an acquisition whose token is not greater than that of an acquisition that completed before it started.
    /// Returns null if there is none.
    /// </summary>
    public static HistoryViolation? FindNonIncreasingToken(IEnumerable<Acquisition> acquisitions)
    {
        foreach (var of in acquisitions.GroupBy(a => a.Lock, StringComparer.Ordinal))
        {
            var returned = of.OrderBy(a => a.Entry.Return).ToList();
            var (next, newest) = (0, (Acquisition?)null);
            foreach (var acquisition in of.OrderBy(a => a.Entry.Call))
            {
                for (; next < returned.Count && returned[next].Entry.Return < acquisition.Entry.Call; next++)
                    if (newest is null || returned[next].Token > newest.Token) newest = returned[next];
                if (newest is null || acquisition.Token > newest.Token) continue;
                return new HistoryViolation(of.Key,
                    $"{of.Key} was acquired with token {acquisition.Token} (line {acquisition.Entry.Line}) after it "
                    + $"had been acquired with {newest.Token} (line {newest.Entry.Line})");
            }
        }

        return null;
    }

    public static HistoryViolation? OldTokensAccepted(IReadOnlyList<Acquisition> acquisitions,
        IEnumerable<CriticalSectionWrite> writes)
    {
        var byLock = acquisitions.ToLookup(a => a.Lock, StringComparer.Ordinal);
        foreach (var write in writes)
        {
            if (byLock[write.Lock].FirstOrDefault(
                a => a.Token > write.Token && a.Entry.Return < write.Entry.Call) is not { } newer)
                continue;
            return new HistoryViolation(write.Entry.Key,
                $"{write.Entry.Key} was written with token {write.Token} (line {write.Entry.Line}), called after "
                + $"{write.Lock} had been acquired with token {newer.Token} (line {newer.Entry.Line})");
        }

        return null;
    }

    private static HistoryViolation? WrongOrder(IEnumerable<CriticalSectionWrite> writes)
    {
        foreach (var of in writes.GroupBy(w => w.Entry.Key, StringComparer.Ordinal))
        {
            var applied = of.OrderBy(w => w.Revision).ToList();
            for (var i = 1; i < applied.Count; i++)
            {
                if (applied[i].Token < applied[i - 1].Token)
                    return new HistoryViolation(of.Key,
                        $"{of.Key} was written with token {applied[i].Token} (line {applied[i].Entry.Line}) after a "
                        + $"write with token {applied[i - 1].Token} (line {applied[i - 1].Entry.Line})");
            }

            if (applied.GroupBy(w => NumberOf(w.Value)).FirstOrDefault(same => same.Count() > 1) is { } lost)
                return new HistoryViolation(of.Key,
                    $"{of.Key} was set to {lost.Key} twice (lines "
                    + $"{string.Join(" and ", lost.Select(w => w.Entry.Line))}): an update was lost");
        }

        return null;
    }

    private static History Registers(IEnumerable<Entry> entries)
    {
        var operations = new List<Operation>();
        foreach (var entry in entries)
        {
            if (entry is { Op: Get, Outcome: Outcome.Completed })
                operations.Add(
                    Operation.Get(entry.Client, entry.Key, entry.Call).ReturnedValue(entry.Out is { } found
                        ? found.GetValue<string>() : Value.Absent, entry.Return) with
                    {
                        Line = entry.Line,
                    });
            if (entry.Op != Write || entry.In is null || entry.Outcome == Outcome.Failed) continue;
            var put = Operation.Put(entry.Client, entry.Key, entry.In["value"]!.GetValue<string>(), entry.Call) with
            {
                Line = entry.Line,
            };
            operations.Add(entry.Outcome == Outcome.Completed
                ? put.Returned(entry.Return) : put.Abandoned(entry.Return));
        }

        return History.Of(operations);
    }

    private static long NumberOf(string value) =>
        long.Parse(value.AsSpan(0, value.IndexOf(' ')), NumberStyles.None, CultureInfo.InvariantCulture);
}

/// <summary>A successful lock acquisition or election campaign.</summary>
internal sealed record Acquisition(string Lock, ulong Token, Entry Entry);

/// <summary>A violation in a history, with the affected key.</summary>
internal sealed record HistoryViolation(string Key, string Reason);

/// <summary>An accepted write of a critical section.</summary>
internal sealed record CriticalSectionWrite(string Lock, ulong Token, string Value, ulong Revision, Entry Entry)
{
    /// <exception cref="UsageException">The line is malformed.</exception>
    public static CriticalSectionWrite Of(string file, Entry entry)
    {
        if (entry.In is not JsonObject request || request["lock"] is not JsonValue name
            || request["value"] is not JsonValue value)
            throw new UsageException($"{file}:{entry.Line}: \"in\" of a write needs lock, token and value");
        return new CriticalSectionWrite(name.GetValue<string>(), LockHistory.Number(file, entry, request["token"]),
            value.GetValue<string>(), LockHistory.Number(file, entry, entry.Out), entry);
    }
}
