namespace KvStore.Node.Health;

/// <summary>What a node knows about the health of a responsive peer.</summary>
/// <param name="Measures">The peer's measures in its bad seconds. A slowdown that reaches all nodes therefore shows
/// here before it shows in the typical measures of any node, and disappears later.</param>
/// <param name="Ailment">The symptom that the peer finds in itself.</param>
internal readonly record struct PeerHealth(NodeMeasures Measures, Ailment Ailment = Ailment.None);
