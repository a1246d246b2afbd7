using System.Text.Json;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.Indexes;

/// <summary>
/// Checks the history of <see cref="IndexWorkload"/>. Every audit must agree with the model of its index, and at most
/// one claim of each name may succeed.
/// </summary>
internal static class IndexHistory
{
    /// <summary>A read whose result is an <see cref="IndexAudit"/>, or null if the index was not ready.</summary>
    public const string Audit = "audit-index";

    /// <summary>Concurrent writes of the name in the request. The result is the number that succeeded.</summary>
    public const string Claim = "claim";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var entries = HistoryFile.Read(file).Where(entry => entry.Out is not null).ToLookup(entry => entry.Op);
        foreach (var audit in entries[Audit])
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (HistoryFile.Interpret(file, audit, FindViolation) is { } violation)
                return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable,
                    $"in line {audit.Line}, under {audit.Key}: {violation}", [audit]);
        }
        foreach (var race in entries[Claim].GroupBy(claim => $"{claim.In}"))
        {
            if (race.Sum(claim => HistoryFile.Interpret(file, claim, each => (int)each.Out!)) is > 1 and var winners)
                return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable,
                    $"{winners} writers got the unique name {race.Key}", race);
        }
        var (audits, claims) = (entries[Audit].Count(), entries[Claim].Count());
        return audits == 0 || claims == 0
            ? HistoryCheckResult.OfInvariant(Verdict.Unknown, "no audit of an index or no claim succeeded", [])
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable,
                $"{audits} queries agree with their records, and {claims} races had at most one winner",
                entries[Audit]);
    }

    private static string? FindViolation(Entry entry)
    {
        try
        {
            return entry.Out.Deserialize<IndexAudit>() is { Query: not null, Before: not null, Result: not null,
                After: not null } audit ? audit.FindViolation()
                : throw new FormatException("expected Query, Before, Result and After");
        }
        catch (JsonException e)
        {
            throw new FormatException(e.Message, e);
        }
    }
}
