using KvStore.Node.Apply;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Replicas;

/// <summary>
/// The replicas of a node and the newest cluster map that it knows. The view is immutable, so lookups take no lock.
/// </summary>
internal sealed class NodeView
{
    public static readonly NodeView Empty = new([], null);

    private readonly Dictionary<GroupId, (GroupReplica Replica, ReplicaApplier? Applier)> _replicas;

    private NodeView(Dictionary<GroupId, (GroupReplica, ReplicaApplier?)> replicas, ClusterMap? map) =>
        (_replicas, Map) = (replicas, map);

    public ClusterMap? Map { get; }

    /// <summary>The replicas, ordered by group id.</summary>
    public IEnumerable<GroupReplica> Replicas =>
        field ??= [.. _replicas.Values.Select(pair => pair.Replica).OrderBy(replica => replica.Group)];

    /// <summary>Explains why <see cref="Map"/> is null.</summary>
    public NodeError NoMapError() => new(NodeErrorCode.Unavailable,
        Find(GroupId.Meta)?.StoppedReason is { } reason
            ? $"this node has no cluster map, because its replica of the meta group has stopped: {reason}. If no node "
                + "has a running replica of that group, restore a backup into a new cluster"
            : "the cluster is still bootstrapping; retry shortly")
    {
        RetryAfter = TimeSpan.FromMilliseconds(100),
    };

    public GroupReplica? Find(GroupId group) => _replicas.TryGetValue(group, out var found) ? found.Replica : null;

    /// <summary>Returns null if the node has no replica of the group, or if the replica's store is corrupt.</summary>
    public ReplicaApplier? FindApplier(GroupId group) =>
        _replicas.TryGetValue(group, out var found) ? found.Applier : null;

    /// <summary>
    /// Returns the node to which a request for the group's leader should be sent, or none if there is currently no such
    /// node. This applies to both client requests and the node's own calls.
    /// </summary>
    /// <remarks>
    /// If this node has no running replica of the group, successive attempts cycle through the group's other nodes,
    /// because one of them may know the leader. If it has one, the method never guesses a node: a request that gets no
    /// answer may have been proposed, so its outcome would be unknown.
    /// </remarks>
    /// <param name="hint">The leader named in the last rejection, or none.</param>
    public NodeId NodeToAsk(GroupId group, NodeId self, NodeId hint, int attempt)
    {
        if (hint != NodeId.None) return hint;
        if (Find(group) is { StoppedReason: null } replica) return replica.View.Leader;
        return Map?.Find(group)?.Replicas.Where(each => each.Node != self).ToList() is { Count: > 0 } others
            ? others[attempt % others.Count].Node : NodeId.None;
    }

    public NodeView With(GroupReplica replica, ReplicaApplier? applier) =>
        new(new Dictionary<GroupId, (GroupReplica, ReplicaApplier?)>(_replicas)
        {
            [replica.Group] = (replica, applier),
        }, Map);

    public NodeView Without(GroupId group) =>
        new(new Dictionary<GroupId, (GroupReplica, ReplicaApplier?)>(_replicas.Where(pair => pair.Key != group)), Map);

    public NodeView With(ClusterMap map) => new(_replicas, map);
}
