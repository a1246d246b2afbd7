using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>For how long nodes were not heard of, and what that means.</summary>
/// <param name="Of">Zero for a node that answers.</param>
/// <param name="LiveWithin">A node counts as live when it was heard of within that time.</param>
/// <param name="MoveBackAfter">No replica is waited for on a node that is silent for longer.</param>
/// <param name="ReplaceAfter">The replicas of a node that is silent for longer get other places.</param>
internal sealed record NodeSilence(
    Func<NodeId, TimeSpan> Of, TimeSpan LiveWithin, TimeSpan MoveBackAfter, TimeSpan ReplaceAfter)
{
    public bool IsLive(NodeId node) => Of(node) < LiveWithin;

    /// <summary>A replica that went with its node's disk stays silent when the node answers again.</summary>
    public bool IsLive(ReplicaDescriptor replica, ClusterMap map) => !map.IsLost(replica) && IsLive(replica.Node);
}
