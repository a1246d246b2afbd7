using System.Globalization;
using System.Text.Json;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Checks the guarantees that remain when recovery from quorum loss discards acknowledged writes: fencing tokens keep
/// increasing, outdated tokens are rejected, and no key outlives its lease.
/// </summary>
internal static class QuorumLossHistory
{
    /// <exception cref="UsageException">The workload has no guarantees to check once writes are lost.</exception>
    public static WorkloadKind Adapt(WorkloadKind workload) => workload.Name switch
    {
        "lock" => workload with { Judge = JudgeLocks },
        "lease" => workload with { Judge = JudgeLeases },
        _ => throw new UsageException("--nemesis recovery loses acknowledged writes. Use --workload lock or lease"),
    };

    private static HistoryCheckResult JudgeLocks(string file, CancellationToken cancellationToken)
    {
        var answered = HistoryFile.Read(file).Where(entry => entry.Outcome == Outcome.Completed).ToList();
        var acquisitions = answered.Where(entry => entry.Op == LockHistory.Acquire)
            .Select(entry => new Acquisition(entry.Key, LockHistory.Number(file, entry, entry.Out), entry)).ToList();
        var writes = answered.Where(entry => entry.Op == LockHistory.Write)
            .Select(entry => CriticalSectionWrite.Of(file, entry)).ToList();
        var fault = LockHistory.FindNonIncreasingToken(acquisitions)
            ?? LockHistory.OldTokensAccepted(acquisitions, writes);
        return Of(fault?.Reason, $"{acquisitions.Count} critical sections, {writes.Count} writes", cancellationToken);
    }

    private static HistoryCheckResult JudgeLeases(string file, CancellationToken cancellationToken)
    {
        var reads = HistoryFile.Read(file)
            .Where(entry => entry is { Op: LeaseHistory.FinalRead, Outcome: Outcome.Completed }).ToList();
        var orphan = reads.Find(entry => entry.Out?.GetValueKind() != JsonValueKind.False);
        return Of(orphan is null ? null : $"{orphan.Key} has outlived its lease (line {orphan.Line})",
            $"none of {reads.Count} leased keys is left", cancellationToken);
    }

    private static HistoryCheckResult Of(string? fault, FormattableString summary, CancellationToken cancellationToken)
    {
        var verdict = fault is null ? Verdict.Linearizable : Verdict.NotLinearizable;
        return new HistoryCheckResult(verdict,
            $"{verdict}: {fault ?? summary.ToString(CultureInfo.InvariantCulture)} (lost writes are not checked)",
            LinearizabilityChecker.Check(History.Of([]), cancellation: cancellationToken));
    }
}
