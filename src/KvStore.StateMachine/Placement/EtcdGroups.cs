using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>Finds or creates a dedicated group for a new etcd keyspace.</summary>
internal static class EtcdGroups
{
    /// <summary>
    /// Reuses a group without ranges, such as that of a dropped etcd keyspace, because groups are never removed.
    /// Otherwise it adds a group on the given nodes. <see cref="MapChange.Number"/> is the id of the group.
    /// </summary>
    public static MapChange Provide(ClusterMap map, IEnumerable<ulong> nodes, IReadOnlyList<ulong> avoided) =>
        map.Groups.FirstOrDefault(group => IsFree(map, group.Id) && !avoided.Contains(group.Id.Value)) is { } free
            ? MapChange.None(free.Id.Value)
            : GroupChanges.Add(map, new AddGroup { GroupId = GroupChanges.NextId(map).Value, Nodes = { nodes } });

    /// <summary>Whether this is a data group that has no range and is not receiving one.</summary>
    public static bool IsFree(ClusterMap map, GroupId group) =>
        group != GroupId.Meta && map.HandOffOf(group) is null && map.Ranges.All(range => range.Group != group);
}
