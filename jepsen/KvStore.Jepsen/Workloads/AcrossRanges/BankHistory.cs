using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// Checks bank histories. Every read must show the exact total and no negative balance. In an audit, an export or a
/// restored backup, the balances must also equal the deposits plus exactly one application of each receipt. The
/// receipts must include every transfer that was acknowledged before the read, and none that was refused or started
/// after it.
/// </summary>
internal sealed class BankHistory
{
    public const string Transfer = "transfer", Read = "read", RunRead = "run-read", Snapshot = "snapshot";
    public const string Audit = "audit", Restore = RestoreWorkload.Restore, FullRestore = RestoreWorkload.FullRestore;
    public const string Export = "export";

    private readonly Dictionary<int, (Transfer Request, Entry Entry)> _transfers = [];

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var history = new BankHistory();
        var entries = HistoryFile.Read(file);
        foreach (var entry in entries.Where(e => e.Op == Transfer)) HistoryFile.Interpret(file, entry, history.Add);
        var reads = entries.Where(e => e.Outcome == Outcome.Completed
            && e.Op is Read or RunRead or Snapshot or Audit or Export or Restore or FullRestore).ToList();
        foreach (var read in reads)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (HistoryFile.Interpret(file, read, history.FindFault) is { } fault)
            {
                return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable,
                    $"the {read.Op} in line {read.Line} {fault}",
                    [read]);
            }
        }

        var committed = history._transfers.Values.Count(transfer => IsAcknowledged(transfer.Entry));
        var counts = string.Join(", ", reads.CountBy(read => read.Op).Select(kind => $"{kind.Value} {kind.Key}"));
        return committed == 0 || reads.Count == 0
            ? HistoryCheckResult.OfInvariant(Verdict.Unknown, "no transfer committed, or no read succeeded", [])
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable,
                $"{committed} transfers committed, and all reads have the exact total ({counts})", reads);
    }

    private static bool IsAcknowledged(Entry transfer) =>
        transfer.Outcome == Outcome.Completed && (bool?)transfer.Out == true;

    private bool Add(Entry entry)
    {
        var request = AcrossRanges.Transfer.FromJson(entry.In);
        if (entry.Outcome == Outcome.Completed && (bool?)entry.Out is null)
            throw new FormatException("expected true or false as the result");
        return _transfers.TryAdd(request.Id, (request, entry))
            ? true : throw new FormatException($"the id {request.Id} is used twice");
    }

    private string? FindFault(Entry read)
    {
        if (read.Out?["balances"] is not JsonArray { Count: Bank.Accounts } array)
            throw new FormatException($"expected {Bank.Accounts} balances");
        var balances = array.Select(balance => (long?)balance).ToList();
        if (balances.IndexOf(null) is var missing and >= 0) return $"lacks account {missing}";
        if (balances.Sum() != Bank.Accounts * Bank.Deposit)
            return $"has the total {balances.Sum()} instead of {Bank.Accounts * Bank.Deposit}: {array.ToJsonString()}";
        if (balances.Min() < 0) return $"has a negative balance: {array.ToJsonString()}";
        return read.Op is Audit or Export or Restore or FullRestore ? FindFaultInReceipts(read, balances) : null;
    }

    private string? FindFaultInReceipts(Entry read, List<long?> balances)
    {
        var receipts = (read.Out!["receipts"] as JsonArray ?? throw new FormatException("expected receipts"))
            .Select(id => (int?)id ?? throw new FormatException("expected the id of a transfer")).ToHashSet();
        // Determine the period in which the observed state must have existed. For a read, that is the duration of the
        // call. An export or a restored backup shows an earlier state, so the entry's request has its period.
        var (from, until) = read.In is JsonArray and [{ } first, { } last]
            ? ((long)first, (long)last) : (read.Call, read.Return);
        var expected = Enumerable.Repeat(Bank.Deposit, Bank.Accounts).ToArray();
        foreach (var id in receipts)
        {
            if (!_transfers.TryGetValue(id, out var transfer)) return $"has a receipt of the unknown transfer {id}";
            var (request, entry) = transfer;
            if (entry.Outcome != Outcome.Unknown && !IsAcknowledged(entry))
                return $"contains the transfer in line {entry.Line}, which was reported to have no effect";
            if (entry.Call > until) return $"contains the transfer in line {entry.Line}, which was called later";
            expected[request.From] -= request.Amount;
            expected[request.To] += request.Amount;
        }

        foreach (var (request, entry) in _transfers.Values)
        {
            if (IsAcknowledged(entry) && entry.Return < from && !receipts.Contains(request.Id))
                return $"lacks the transfer in line {entry.Line}, which was acknowledged earlier";
        }

        return Enumerable.Range(0, Bank.Accounts).Where(account => balances[account] != expected[account])
            .Select(account => $"has {balances[account]} in account {account}, but its receipts add up to "
                + $"{expected[account]}").FirstOrDefault();
    }
}
