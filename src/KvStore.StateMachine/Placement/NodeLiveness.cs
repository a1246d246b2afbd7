using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>How long each node has been unresponsive, and the timeouts that apply to that duration.</summary>
/// <param name="Of">Returns how long a node has been unresponsive, which is zero if it responds.</param>
/// <param name="LiveWithin">A node counts as live if it has responded within this time.</param>
/// <param name="MoveBackAfter">A pending move is cancelled if its target node is unresponsive for this long.</param>
/// <param name="ReplaceAfter">The replicas of a node are moved to other nodes if it is unresponsive for this
/// long.</param>
internal sealed record NodeLiveness(
    Func<NodeId, TimeSpan> Of, TimeSpan LiveWithin, TimeSpan MoveBackAfter, TimeSpan ReplaceAfter)
{
    public bool IsLive(NodeId node) => Of(node) < LiveWithin;

    /// <summary>
    /// Whether the replica is live. A replica that was lost with its node's disk is not live even if the node responds
    /// again.
    /// </summary>
    public bool IsLive(ReplicaDescriptor replica, ClusterMap map) => !map.IsLost(replica) && IsLive(replica.Node);
}
