namespace KvStore.Client.Indexes;

/// <summary>An index and the progress of its build.</summary>
/// <param name="Definition">The definition.</param>
/// <param name="State">The state.</param>
/// <param name="RecordsIndexed">The number of records that the current or last build has read.</param>
/// <param name="RecordsEstimate">During a build, the approximate number of records, or 0 if it is unknown.</param>
/// <param name="Failure">The problem that has stopped the build, or null.</param>
public sealed record KvIndexStatus(KvIndexDefinition Definition, KvIndexState State, long RecordsIndexed,
    long RecordsEstimate, KvIndexProblem? Failure)
{
    /// <summary>
    /// The tenant if this is one tenant's view of a per-tenant index, and otherwise null. A view lacks the tenant
    /// field, and reports neither the progress nor the failure of the build.
    /// </summary>
    public string? Tenant { get; init; }
}
