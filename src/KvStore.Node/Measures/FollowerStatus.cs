using KvStore.Raft;

namespace KvStore.Node.Measures;

/// <summary>A leader's view of another member of its group.</summary>
/// <param name="Node">The member's node, or none if it is unknown.</param>
/// <param name="Lag">The number of entries in the leader's log that the member has not acknowledged.</param>
/// <param name="IsBehind">Whether the member is unresponsive, or lacks entries that were in the log one to two seconds
/// ago.</param>
internal sealed record FollowerStatus(NodeId Node, long Lag, bool IsBehind);
