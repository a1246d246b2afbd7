using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;

namespace KvStore.Node.Keyspaces;

/// <summary>Builds the commands that several parts of a node propose for keyspaces.</summary>
internal static class KeyspaceProposals
{
    public static GroupCommand CreateRange(ClusterMap map, RangeDescriptor range) => new()
    {
        CreateRange = new CreateRange
        {
            Range = range.ToRecord(), Origin = map.Find(range.Keyspace)?.Origin, Role = GroupRole.Of(map.Role),
        },
    };

    public static GroupCommand ForMap(ChangeClusterMap change) => new() { ChangeClusterMap = change };
}
