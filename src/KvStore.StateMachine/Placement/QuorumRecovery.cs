using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// A recovery from quorum loss. The cluster continued without the lost nodes, and acknowledged writes may have been
/// lost with them.
/// </summary>
public sealed record QuorumRecovery(IReadOnlyList<NodeId> LostNodes, long UnixTimeMilliseconds)
{
    /// <summary>
    /// If the recovery restarted a group whose nodes had already been replaced, the greatest replica id among that
    /// group's voters. Otherwise none. Such a recovery may declare no node lost, so this id is what identifies it.
    /// </summary>
    public ReplicaId LostVoter { get; init; }
}
