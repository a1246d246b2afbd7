using KvStore.Linearizability.Indexes;

namespace KvStore.Jepsen.Workloads.Indexes;

/// <summary>The result of a query, and all records of its index as they were read before and after it.</summary>
internal sealed record IndexAudit(ModelQuery Query, Dictionary<string, string> Before,
    List<KeyValuePair<string, string>> Result, Dictionary<string, string> After)
{
    /// <summary>The number of records that the query selects in every state, if it is known.</summary>
    public int? ExpectedCount { get; init; }

    /// <summary>The result of a count with the same filter. It is read only after all writers have stopped.</summary>
    public long? Count { get; init; }

    public string? FindViolation() => Query.FindDifference(Result, Before, After)
        ?? (ExpectedCount is { } expected && Result.Count != expected
            ? $"{Query} returned {Result.Count} records, but every state has {expected}"
            // Expiry can only delete records, so the state did not change if both reads have equally many.
            : Count is { } count && Before.Count == After.Count && count != Result.Count
                ? $"{Query} returned {Result.Count} records, but counted {count}" : null);
}
