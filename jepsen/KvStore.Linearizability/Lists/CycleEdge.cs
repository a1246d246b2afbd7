namespace KvStore.Linearizability.Lists;

/// <summary>An edge from an operation to the next operation of a cycle, with the junctions between removed.</summary>
/// <param name="From">The index of the operation.</param>
/// <param name="Kind">Why it precedes the next one.</param>
/// <param name="Version">The version that it read or wrote, unless the edge is one of real time.</param>
/// <param name="LaterVersion">The version that the next operation wrote, if that starts another chain.</param>
internal readonly record struct CycleEdge(int From, EdgeKinds Kind, int Version, int LaterVersion);
