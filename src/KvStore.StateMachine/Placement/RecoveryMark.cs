using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>The cluster went on without these nodes, though acknowledged writes may have been lost with them.</summary>
public sealed record RecoveryMark(IReadOnlyList<NodeId> LostNodes, long UnixTimeMilliseconds);
