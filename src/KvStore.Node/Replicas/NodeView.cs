using KvStore.Node.Apply;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Replicas;

/// <summary>
/// The replicas of a node and the newest cluster map that it knows: immutable, so that requests look things up without
/// a lock.
/// </summary>
internal sealed class NodeView
{
    public static readonly NodeView Empty = new([], null);

    private readonly Dictionary<GroupId, (GroupReplica Replica, ReplicaApplier? Applier)> _replicas;

    private NodeView(Dictionary<GroupId, (GroupReplica, ReplicaApplier?)> replicas, ClusterMap? map) =>
        (_replicas, Map) = (replicas, map);

    public ClusterMap? Map { get; }

    /// <summary>In order of their groups.</summary>
    public IEnumerable<GroupReplica> Replicas =>
        field ??= [.. _replicas.Values.Select(pair => pair.Replica).OrderBy(replica => replica.Group)];

    public GroupReplica? Find(GroupId group) => _replicas.TryGetValue(group, out var found) ? found.Replica : null;

    /// <summary>Null also for a replica whose store is damaged.</summary>
    public ReplicaApplier? FindApplier(GroupId group) =>
        _replicas.TryGetValue(group, out var found) ? found.Applier : null;

    /// <summary>
    /// Where a request for a group's leader goes, a caller's and a node's own alike. Where no replica runs that would
    /// hear of a leader, to the group's other nodes in turn, for one of them may know; where one does, nobody is asked
    /// by guess: what gets no answer may have been proposed. None: nowhere at the moment.
    /// </summary>
    /// <param name="hint">Who leads as the last refusal said; none: it did not say.</param>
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
