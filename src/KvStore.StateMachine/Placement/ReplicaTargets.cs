using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>Where replicas of groups with data go: zones are spread first, then their number is kept even.</summary>
internal sealed class ReplicaTargets
{
    private readonly Dictionary<NodeId, int> _load;
    private readonly Dictionary<NodeId, string> _zones;
    private readonly List<NodeId> _free;

    public ReplicaTargets(ClusterMap map, NodeSilence silence)
    {
        _zones = map.Nodes.ToDictionary(node => node.Id, node => node.Zone);
        _free = [.. map.Nodes.Where(node => node.State == NodeState.Active && silence.IsLive(node.Id))
            .Select(node => node.Id)];
        _load = map.Nodes.ToDictionary(node => node.Id, node => map.Groups.Where(group => group.Id != GroupId.Meta)
            .Count(group => group.Replicas.Concat(group.Wanted).Any(replica => replica.Node == node.Id)));
    }

    /// <summary>Null when no node is left that may hold one more.</summary>
    public NodeId? For(IReadOnlyList<ReplicaDescriptor> staying, NodeId leaving) =>
        _free.Where(node => node != leaving && staying.All(replica => replica.Node != node))
            .OrderBy(node => InZoneOf(node, staying)).ThenBy(node => _load[node])
            .Select(node => (NodeId?)node).FirstOrDefault();

    /// <summary>The one that is missed least: on a node that is to get empty, then by zone, then by number.</summary>
    public ReplicaDescriptor Surplus(IReadOnlyList<ReplicaDescriptor> replicas) =>
        replicas.OrderBy(replica => _free.Contains(replica.Node)).ThenByDescending(
            replica => InZoneOf(replica.Node, replicas)).ThenByDescending(
            replica => _load.GetValueOrDefault(replica.Node)).First();

    /// <summary>
    /// A move that makes the spread better by more than one: over the zones of a group, or over nodes and no worse over
    /// zones. So no move is ever worth taking back. Null when there is none, or somebody is silent.
    /// </summary>
    public MoveReplica? Balance(List<GroupDescriptor> groups)
    {
        if (groups.Exists(group => group.Replicas.Any(replica => !_free.Contains(replica.Node)))) return null;
        return (from byZone in (bool[])[true, false]
                from @group in groups
                from leaving in @group.Replicas.OrderByDescending(replica => _load[replica.Node])
                let staying = @group.Replicas.Where(replica => replica != leaving).ToList()
                let target = For(staying, leaving.Node)
                where target is not null
                let zones = InZoneOf(leaving.Node, staying) - InZoneOf(target.Value, staying)
                where byZone ? zones > 0 : zones == 0 && _load[leaving.Node] - _load[target.Value] > 1
                select Move(@group, leaving, target.Value)).FirstOrDefault();
    }

    public static MoveReplica Move(GroupDescriptor group, ReplicaDescriptor from, NodeId to) =>
        new() { GroupId = group.Id.Value, FromReplica = from.Id.Value, ToNode = to.Value };

    /// <summary>To its own node, unless that has left, or has its new one from a move that was taken back.</summary>
    public static MoveReplica MoveLost(ClusterMap map, GroupDescriptor group, ReplicaDescriptor lost) =>
        Move(group, lost, map.Find(lost.Node) is null
            || group.Replicas.Any(other => other.Node == lost.Node && !map.IsLost(other)) ? NodeId.None : lost.Node);

    private int InZoneOf(NodeId node, IReadOnlyList<ReplicaDescriptor> replicas) =>
        replicas.Count(replica => _zones.GetValueOrDefault(replica.Node) == _zones.GetValueOrDefault(node));
}
