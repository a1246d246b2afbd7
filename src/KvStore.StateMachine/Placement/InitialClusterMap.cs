using System.Text;
using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>Builds the initial cluster map from the configuration alone (docs/internals/ranges.md).</summary>
public static class InitialClusterMap
{
    private const ulong FirstEpoch = 1;

    /// <summary>The initial split keys of the keyspace "default".</summary>
    private static readonly string[] DefaultSplits = ["g", "n", "t"];

    private static readonly KeyspaceDescriptor[] Keyspaces =
    [
        new(KeyspaceId.Default, "default", Colocation.ByPrefix),
        new(KeyspaceId.Etcd, "etcd", Colocation.Keyspace),
        new(KeyspaceId.System, "system", Colocation.ByPrefix),
    ];

    /// <summary>
    /// Returns the initial meta group, in which every initial member is a voter. Replica ids count from 1 in order of
    /// node id. The result depends only on the initial members, so each of them can compute it before a map exists.
    /// </summary>
    public static GroupDescriptor MetaGroup(IReadOnlyList<InitialNode> founders)
    {
        ArgumentNullException.ThrowIfNull(founders);
        return Group(GroupId.Meta, founders.Select(f => f.Id).Order().ToList(), replicasBefore: 0);
    }

    /// <summary>
    /// Builds the command that the meta group's first leader proposes. Initial members of any release can apply it.
    /// </summary>
    internal static InitializeCluster Build(BootstrapSettings founding)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(founding.DataGroups, 1);
        var groups = Groups(founding);
        var dataGroups = groups.Select(g => g.Id).Where(id => id != GroupId.Meta).ToList();
        return new InitializeCluster
        {
            ClusterId = ByteString.CopyFrom(ClusterId.Compute(founding.Token, founding.Founders).Span),
            ClusterVersion = ClusterVersions.First,
            Nodes =
            {
                founding.Founders.OrderBy(f => f.Id).Select(f => ClusterMapCodec.ToRecord(
                    new NodeDescriptor(f.Id, f.ClientAddress, f.PeerAddress, f.Zone) { Region = f.Region })),
            },
            Groups = { groups.Select(ClusterMapCodec.ToRecord) },
            Ranges = { Ranges(dataGroups).Select(RangeDescriptorCodec.ToRecord) },
            Keyspaces = { Keyspaces.Select(ClusterMapCodec.ToRecord) },
        };
    }

    private static List<GroupDescriptor> Groups(BootstrapSettings founding)
    {
        var ids = Enumerable.Range(1, founding.DataGroups).Select(i => new GroupId((ulong)i)).ToList();
        var nodes = ReplicaPlacement.Place(ids, founding.Founders, founding.ReplicasPerGroup);
        var groups = new List<GroupDescriptor> { MetaGroup(founding.Founders) };
        var replicas = groups[0].Replicas.Count;
        for (var i = 0; i < ids.Count; i++)
        {
            groups.Add(Group(ids[i], OrderByInitialLeader(nodes[i], founding.Founders, turn: i), replicas));
            replicas += nodes[i].Count;
        }
        return groups;
    }

    /// <summary>
    /// Orders a group's nodes so that its first leader, which is the replica with the lowest id, rotates over the
    /// machines from group to group. Leaders are spread over machines instead of nodes, because nodes on one machine
    /// share its CPUs, and batching is cheaper for them if one node leads all their groups
    /// (docs/internals/decisions/first-leaders.md).
    /// </summary>
    private static List<NodeId> OrderByInitialLeader(IReadOnlyList<NodeId> nodes, IReadOnlyList<InitialNode> founders,
        int turn)
    {
        var machines =
            nodes.GroupBy(node => NodeDescriptor.MachineOf(founders.First(founder => founder.Id == node).PeerAddress))
                .Select(machine => machine.First()).ToList();
        var first = machines[turn % machines.Count];
        return [first, .. nodes.Where(node => node != first)];
    }

    private static GroupDescriptor Group(GroupId id, IReadOnlyList<NodeId> nodes, int replicasBefore) =>
        new(id, nodes.Select(
            (node, i) => new ReplicaDescriptor(new ReplicaId((ulong)(replicasBefore + i + 1)), node, ReplicaKind.Voter))
            .ToList());

    private static IEnumerable<RangeDescriptor> Ranges(IReadOnlyList<GroupId> dataGroups)
    {
        var intervals =
            Intervals()
                .Select((interval, i) => (Id: new RangeId((ulong)i + 1), interval.Keyspace, interval.Start,
                    interval.End)).ToList();
        var homes =
            RangePlacement.Place(intervals.Select(i => (i.Id, i.Keyspace)).ToList(), dataGroups,
                new Dictionary<RangeId, GroupId>(), added: []);
        return intervals.Select(i => new RangeDescriptor(i.Id, FirstEpoch, homes[i.Id], i.Keyspace, i.Start, i.End)
        {
            Colocation = Keyspaces.Single(k => k.Id == i.Keyspace).Colocation,
        });
    }

    private static IEnumerable<(KeyspaceId Keyspace, byte[] Start, byte[] End)> Intervals()
    {
        byte[][] borders = [[], .. DefaultSplits.Select(Encoding.UTF8.GetBytes), []];
        for (var i = 1; i < borders.Length; i++) yield return (KeyspaceId.Default, borders[i - 1], borders[i]);
        yield return (KeyspaceId.Etcd, [], []);
        yield return (KeyspaceId.System, [], []);
    }
}
