using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// A recovery from quorum loss. The cluster continued without the lost nodes, and acknowledged writes may have been
/// lost with them.
/// </summary>
public sealed record QuorumRecovery(IReadOnlyList<NodeId> LostNodes, long UnixTimeMilliseconds)
{
    /// <summary>
    /// The greatest voter id of a group that is restarted after its nodes were replaced, and otherwise none. This id
    /// identifies a recovery that declares no node lost.
    /// </summary>
    public ReplicaId LostVoter { get; init; }
}
