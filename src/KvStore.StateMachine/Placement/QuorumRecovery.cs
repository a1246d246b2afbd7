using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// A recovery from quorum loss. The cluster continued without the lost nodes, and acknowledged writes may have been
/// lost with them.
/// </summary>
public sealed record QuorumRecovery(IReadOnlyList<NodeId> LostNodes, long UnixTimeMilliseconds)
{
    /// <summary>
    /// If a group starts again after its nodes were replaced, its newest voter. This id identifies a recovery that
    /// gives up no node.
    /// </summary>
    public ReplicaId LostVoter { get; init; }
}
