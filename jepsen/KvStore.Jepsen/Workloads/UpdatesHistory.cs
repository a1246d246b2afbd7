using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Checks every audit and restored backup of <see cref="UpdatesWorkload"/>. The entries of a shop's ledger must be
/// numbered from 1 up to its counter, without gaps, and no stock change may appear twice. The ledger must include every
/// change that was acknowledged before the read, and none that was refused or started after it. Replaying the ledger
/// must never make the stock negative, and must reproduce the stored stock and every response.
/// </summary>
internal sealed class UpdatesHistory
{
    /// <summary>
    /// A write whose key names the shop and whose request is <c>[id, delta]</c>. Its result is <c>[number, stock]</c>,
    /// or null if the call does not return them.
    /// </summary>
    public const string Change = "change";

    /// <summary>
    /// A read that returns the <c>stock</c>, the counter <c>last</c> and the <c>ledger</c> of each shop. A ledger is a
    /// list of <c>[number, id]</c>.
    /// </summary>
    public const string Audit = "audit";

    private readonly Dictionary<long, (Entry Entry, long Delta)> _changes = [];

    /// <summary>The number and the resulting stock of each change, as a response or read first showed them.</summary>
    private readonly Dictionary<long, (long Number, long Stock)> _results = [];

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var (history, entries) = (new UpdatesHistory(), HistoryFile.Read(file));
        foreach (var entry in entries.Where(e => e.Op == Change)) HistoryFile.Interpret(file, entry, history.Add);
        var reads = entries.Where(e => e is { Op: not Change, Outcome: Outcome.Completed }).ToList();
        foreach (var read in reads)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (HistoryFile.Interpret(file, read, history.FindViolation) is { } violation)
                return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable,
                    $"the {read.Op} in line {read.Line} {violation}", [read]);
        }
        var committed = entries.Count(e => e is { Op: Change, Outcome: Outcome.Completed });
        var counts = string.Join(", ", reads.CountBy(read => read.Op).Select(kind => $"{kind.Value} {kind.Key}"));
        return committed == 0 || reads.Count == 0
            ? HistoryCheckResult.OfInvariant(Verdict.Unknown, "no change committed, or no read succeeded", [])
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable,
                $"{committed} changes committed without overselling, gaps or duplicates ({counts})", reads);
    }

    private static (long, long) Pair(JsonNode? node) => node is JsonArray and [{ } first, { } second]
        ? (first.GetValue<long>(), second.GetValue<long>()) : throw new FormatException("expected two numbers");

    private bool Add(Entry entry)
    {
        var (id, delta) = Pair(entry.In);
        if (entry.Out is not null) _results[id] = Pair(entry.Out);
        return _changes.TryAdd(id, (entry, delta)) ? true : throw new FormatException($"the id {id} is used twice");
    }

    private string? FindViolation(Entry read)
    {
        // A restored backup shows an earlier state, so its request gives the period in which that state existed.
        var (from, until) = read.In is null ? (read.Call, read.Return) : Pair(read.In);
        HashSet<long> logged = [];
        foreach (var (name, shop) in read.Out as JsonObject ?? throw new FormatException("expected the shops"))
        {
            if (shop?["ledger"] is not JsonArray ledger || (long?)shop["stock"] is not { } storedStock
                || (long?)shop["last"] is not { } storedLast)
                throw new FormatException("expected stock, last and ledger");
            var (last, stock) = (0L, 0L);
            foreach (var (number, id) in ledger.Select(Pair))
            {
                if (number != ++last) return $"has number {number} instead of {last} in the ledger of {name}";
                if (!_changes.TryGetValue(id, out var change) || change.Entry.Key != name)
                    return $"has the unknown change {id} in the ledger of {name}";
                stock += change.Delta;
                var problem = !logged.Add(id) ? "was applied twice"
                    : change.Entry.Outcome == Outcome.Failed ? "was reported to have no effect"
                    : change.Entry.Call > until ? "was called later"
                    : stock < 0 ? $"oversold the stock to {stock}"
                    : !_results.TryAdd(id, (number, stock)) && _results[id] != (number, stock)
                        ? $"has the number and stock {(number, stock)} here, but {_results[id]} elsewhere"
                    : null;
                if (problem is not null) return $"contains the change in line {change.Entry.Line}, which {problem}";
            }
            if (storedLast != last) return $"has the counter {storedLast} for {name}, but its ledger ends at {last}";
            if (storedStock != stock) return $"has {storedStock} in {name}, but its ledger adds up to {stock}";
        }
        foreach (var (id, (entry, _)) in _changes)
        {
            if (entry.Outcome == Outcome.Completed && entry.Return < from && !logged.Contains(id))
                return $"lacks the change in line {entry.Line}, which was acknowledged earlier";
        }
        return null;
    }
}
