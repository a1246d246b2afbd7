using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Replicas;

/// <summary>
/// Receives the changes of the cluster that a node witnesses. Workers call it, so it must not block or throw.
/// </summary>
internal interface IClusterEvents
{
    /// <summary>
    /// Reports a new leader. The previous leader is unset if this node has seen no leader since its start.
    /// </summary>
    void LeaderElected(GroupId group, Term term, NodeId leader, NodeId previous);

    /// <summary>
    /// Reports the cluster map before and after one log entry. All nodes therefore see the same pair of maps.
    /// </summary>
    void MapChanged(ClusterMap before, ClusterMap after);
}
