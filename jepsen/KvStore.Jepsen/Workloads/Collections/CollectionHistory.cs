using System.Text.Json;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.Collections;

/// <summary>
/// Checks that every audit of <see cref="CollectionWorkload"/> found exactly the index entries that its records
/// require. Two records with the same unique value need the same key, so one of their entries is missing.
/// </summary>
internal static class CollectionHistory
{
    /// <summary>A read whose result is a <see cref="CollectionAudit"/>.</summary>
    public const string Audit = "audit-collection";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var audits = HistoryFile.Read(file).Where(entry => entry is { Op: Audit, Out: not null }).ToList();
        var entries = 0;
        foreach (var audit in audits)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var (expected, stored) = HistoryFile.Interpret(file, audit, Parse);
            var violation = expected.Except(stored).Select(entry => $"the index entry '{entry}' is missing")
                .Concat(stored.Except(expected).Select(entry => $"no record has the index entry '{entry}'"))
                .FirstOrDefault();
            if (violation is not null)
                return HistoryCheckResult.OfInvariant(Verdict.NotLinearizable, $"in line {audit.Line}, {violation}",
                    [audit]);
            entries += stored.Count;
        }
        return entries == 0
            ? HistoryCheckResult.OfInvariant(Verdict.Unknown, "no audit of the collection found a record", [])
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable,
                $"{entries} index entries in {audits.Count} snapshots agree with their records", audits);
    }

    private static CollectionAudit Parse(Entry entry)
    {
        try
        {
            return entry.Out.Deserialize<CollectionAudit>() is { Expected: not null, Stored: not null } audit
                ? audit : throw new FormatException("expected Expected and Stored");
        }
        catch (JsonException e)
        {
            throw new FormatException(e.Message, e);
        }
    }
}
