using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Records placement policies in the cluster map. The checks in <see cref="PolicyRules"/> run before a change is
/// proposed instead of here, so they can differ between releases without making replicas diverge.
/// </summary>
internal static class PolicyChanges
{
    public static MapChange PlaceKeyspace(ClusterMap map, SetPlacement command)
    {
        if (map.Find(new KeyspaceId(command.Id)) is not { Drop: null } keyspace)
            return MapChange.Refused(new(RefusalCode.KeyspaceDropped, command.Id));
        var policy = PlacementPolicy.FromRecord(command.Placement);
        var placed = map.Keyspaces.Select(each => each.Owner == keyspace.Id ? each with { Placement = policy } : each);
        return policy == keyspace.Placement
            ? MapChange.None(command.Id) : MapChange.To(map.Next(keyspaces: [.. placed]), command.Id);
    }

    public static MapChange PlaceGroup(ClusterMap map, SetPlacement command)
    {
        if (map.Find(new GroupId(command.Id)) is not { } group || group.Id == GroupId.Meta)
            return MapChange.Refused(new(RefusalCode.NoSuchDataGroup, command.Id));
        var placed = group with { Placement = PlacementPolicy.FromRecord(command.Placement) };
        return placed == group ? MapChange.None(command.Id)
            : MapChange.To(map.Next(groups: [.. map.Groups.Where(other => other.Id != placed.Id), placed]), command.Id);
    }
}
