namespace KvStore.Linearizability.Lists;

/// <summary>
/// An edge between consecutive operations of a cycle. Auxiliary graph nodes (junctions) between the two operations are
/// omitted.
/// </summary>
/// <param name="From">The index of the source operation.</param>
/// <param name="Kind">Why the source operation precedes the next operation.</param>
/// <param name="Version">The version that the source operation read or wrote. Real-time edges have none.</param>
/// <param name="LaterVersion">The version that the next operation wrote, if that version starts a new chain of versions
/// (see <see cref="VersionChainOrder"/>).</param>
internal readonly record struct CycleEdge(int From, EdgeKinds Kind, int Version, int LaterVersion);
