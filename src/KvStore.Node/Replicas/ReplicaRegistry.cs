using KvStore.Node.Apply;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Replicas;

/// <summary>
/// The replicas of one node and the newest cluster map that it has applied. Lookups take no lock, because each change
/// publishes a new immutable <see cref="NodeView"/>.
/// </summary>
internal sealed class ReplicaRegistry
{
    private readonly Lock _lock = new();
    private readonly HashSet<GroupId> _reserved = [];
    private NodeView _view = NodeView.Empty;

    public NodeView View => Volatile.Read(ref _view);

    public ReplicaAddresses Addresses { get; } = new();

    /// <summary>Returns a node that the map lists for the group, or none if the group is unknown.</summary>
    public NodeId SomeNodeOf(GroupId group) =>
        View.Map?.Find(group)?.Replicas is [var first, ..] ? first.Node : NodeId.None;

    /// <summary>
    /// Reserves the group for a replica that the caller will create. Returns false if the node already has a replica of
    /// the group or is creating one.
    /// </summary>
    public bool TryReserve(GroupId group)
    {
        lock (_lock) return View.Find(group) is null && _reserved.Add(group);
    }

    /// <param name="replica">The replica to add, or to replace the registered replica of its group with.</param>
    /// <param name="applier">The applied state of the replica, or null if its store is corrupt.</param>
    public void Publish(GroupReplica replica, ReplicaApplier? applier)
    {
        lock (_lock) Volatile.Write(ref _view, View.With(replica, applier));
    }

    public void Publish(ClusterMap map)
    {
        Addresses.Learn(map);
        lock (_lock) Volatile.Write(ref _view, View.With(map));
    }

    public void Remove(GroupId group)
    {
        lock (_lock)
        {
            Volatile.Write(ref _view, View.Without(group));
            _reserved.Remove(group);
        }
    }
}
