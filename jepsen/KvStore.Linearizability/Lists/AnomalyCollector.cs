namespace KvStore.Linearizability.Lists;

/// <summary>Collects anomalies, keeping only the first example of each kind.</summary>
internal sealed class AnomalyCollector(IReadOnlyList<Operation> operations)
{
    private readonly SortedDictionary<(ListAnomalyKind, bool), ListAnomaly> _first = [];

    public IReadOnlyList<ListAnomaly> Anomalies => [.. _first.Values];

    public void Add(ListAnomaly anomaly) => _first.TryAdd((anomaly.Kind, anomaly.UsesRealTime), anomaly);

    /// <summary>
    /// Adds an anomaly that is not a cycle. The reason refers to the involved operations as T1 and T2.
    /// </summary>
    public void Add(ListAnomalyKind kind, string reason, params int[] involved) =>
        Add(new ListAnomaly(kind, [.. involved.Select(index => operations[index])], [reason]));
}
