namespace KvStore.Client.Diagnostics;

/// <summary>The state of all nodes, for troubleshooting.</summary>
/// <param name="Nodes">The nodes that answered, ordered by id.</param>
/// <param name="Missing">The nodes that gave no answer.</param>
public sealed record KvInspection(IReadOnlyList<KvNodeInspection> Nodes, IReadOnlyList<KvMissingNode> Missing);
