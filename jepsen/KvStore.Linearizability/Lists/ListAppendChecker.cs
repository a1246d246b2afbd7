namespace KvStore.Linearizability.Lists;

/// <summary>
/// Decides whether a history of list operations is strictly serializable, by searching its dependency graph for cycles.
/// The method is that of Elle (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
/// Observations", 2020). Time and memory are nearly linear in the size of the history.
/// </summary>
/// <remarks>
/// <para>
/// A value is a list of elements separated by commas. Each write adds one element that no other write adds to that
/// key. A put or compare-and-swap of a list with several elements is treated as appending the last element to the list
/// of the preceding elements. A put of a single element starts a new list. If a transaction's conditions held, they
/// count as reads.
/// </para>
/// <para>
/// Every reported anomaly is a violation, but two kinds of violation can be missed. One is a condition that the store
/// reported as false although it was true. The other is a cycle that depends on the order of two unconditional puts
/// that overlapped in time.
/// </para>
/// </remarks>
public static class ListAppendChecker
{
    /// <summary>Checks a history on the caller's thread.</summary>
    /// <exception cref="OperationCanceledException">The check was cancelled.</exception>
    public static ListAppendResult Check(History history, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(history);
        var operations = history.Operations;
        var versions = new VersionTable(operations);
        if (versions.Obstacle is { } obstacle) return new ListAppendResult(history, [], obstacle);

        var findings = new AnomalyCollector(operations);
        var observations = new ListObservations(operations, versions, findings);
        observations.Collect(cancellation);
        var graph = Dependencies.Build(operations, versions, observations);
        foreach (var cycle in new CycleSearch(graph, operations, cancellation).Find())
            findings.Add(CycleExplanation.Describe(cycle, operations, versions));
        return new ListAppendResult(history, findings.Anomalies, Obstacle: null);
    }
}
