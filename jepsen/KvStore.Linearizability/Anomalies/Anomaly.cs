using System.Globalization;
using System.Text;

namespace KvStore.Linearizability.Anomalies;

/// <summary>An isolation anomaly and the operations that demonstrate it.</summary>
/// <param name="Kind">The class of the anomaly.</param>
/// <param name="Operations">The operations involved. A cycle lists them in order.</param>
/// <param name="Reasons">For each operation, why it precedes the next operation or why it is invalid.</param>
public sealed record Anomaly(AnomalyKind Kind, IReadOnlyList<Operation> Operations, IReadOnlyList<string> Reasons)
{
    /// <summary>For each operation of a cycle, the edge to the next one. Other anomalies have no edges.</summary>
    public IReadOnlyList<DependencyEdge> Edges { get; init; } = [];

    /// <summary>Returns the anomaly's name, followed by one line per operation.</summary>
    public override string ToString()
    {
        var text = new StringBuilder(Name);
        for (var i = 0; i < Operations.Count;
             i++)
            text.AppendLine().Append(CultureInfo.InvariantCulture,
                $"  {Operations[i]}{(i < Reasons.Count ? ": " + Reasons[i] : "")}");
        return text.ToString();
    }

    /// <summary>The usual name, such as <c>write skew</c>.</summary>
    public string Name => Kind switch
    {
        AnomalyKind.DirtyWrite => "dirty write",
        AnomalyKind.DirtyRead => "dirty read",
        AnomalyKind.CircularFlow => "circular information flow",
        AnomalyKind.LostUpdate => "lost update",
        AnomalyKind.ReadSkew => "read skew",
        AnomalyKind.WriteSkew => "write skew",
        _ => "phantom",
    };
}
