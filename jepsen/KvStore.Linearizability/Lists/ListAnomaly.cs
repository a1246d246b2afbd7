namespace KvStore.Linearizability.Lists;

/// <summary>One anomaly and the operations that show it.</summary>
/// <param name="Kind">The class of the anomaly.</param>
/// <param name="Operations">The operations involved, called T1, T2 and so on. A cycle lists them in order.</param>
/// <param name="Reasons">The explanation. A cycle has one sentence for each of its edges.</param>
public sealed record ListAnomaly(ListAnomalyKind Kind, IReadOnlyList<Operation> Operations,
    IReadOnlyList<string> Reasons)
{
    /// <summary>Whether the cycle relies on the order of the operations in real time.</summary>
    public bool UsesRealTime { get; init; }

    /// <summary>For each operation of a cycle, the edge to the next one. Other anomalies have no edges.</summary>
    public IReadOnlyList<DependencyEdge> Edges { get; init; } = [];

    /// <summary>What the name means, in a few words.</summary>
    public string Meaning => Names.Meaning;

    /// <summary>The usual name, such as <c>G1c</c>, <c>G-single-realtime</c> or <c>lost update</c>.</summary>
    public string Name => Names.Short + (UsesRealTime ? "-realtime" : "");

    private (string Short, string Meaning) Names => Kind switch
    {
        ListAnomalyKind.UnwrittenElement => ("unwritten element", "a list contains an element that nobody wrote"),
        ListAnomalyKind.DuplicateElement => ("duplicate element", "a write was applied twice"),
        ListAnomalyKind.InternalInconsistency => ("internal inconsistency", "a transaction contradicts itself"),
        ListAnomalyKind.G0 => ("G0", "a cycle of writes"),
        ListAnomalyKind.G1a => ("G1a", "a read of an aborted write"),
        ListAnomalyKind.G1b => ("G1b", "a read of an intermediate write"),
        ListAnomalyKind.G1c => ("G1c", "circular information flow"),
        ListAnomalyKind.LostUpdate => ("lost update", "two writes replaced the same version"),
        ListAnomalyKind.IncompatibleOrder => ("incompatible order", "two lists disagree about the order of writes"),
        ListAnomalyKind.GSingle => ("G-single", "a cycle with one missed write"),
        _ => ("G2", "a cycle with several missed writes"),
    };

    /// <summary>The name, one line for each operation, and one line for each reason.</summary>
    public override string ToString() => string.Join(Environment.NewLine,
    [
        $"{Name}: {Meaning}",
        .. Operations.Select((operation, i) => $"  T{i + 1} = {operation}"),
        .. Reasons.Select(reason => $"  {reason}"),
    ]);
}
