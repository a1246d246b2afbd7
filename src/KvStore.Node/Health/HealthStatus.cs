namespace KvStore.Node.Health;

/// <summary>A node's verdict on itself.</summary>
/// <param name="Ailment">The reason why the node gives up its leaderships, or none.</param>
/// <param name="Measures">The values that five of the last seven seconds have reached.</param>
internal sealed record HealthStatus(Ailment Ailment, NodeMeasures Measures)
{
    /// <summary>Whether the symptom has disappeared, but not yet for long enough.</summary>
    public bool IsRecovering { get; init; }

    /// <summary>Whether two of the last three seconds were bad. The node then keeps its leaderships, but takes none.
    /// </summary>
    public bool IsSuspect { get; init; }
}
