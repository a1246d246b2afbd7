using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Placement;

/// <summary>
/// Covers changes to the nodes and replicas in the map, the reasons for refusals, and the idempotence of repeated
/// commands.
/// </summary>
public class ClusterMapChangesTests
{
    private const string Keyless = "the request must identify the node's data directory with an incarnation";
    private static readonly ClusterMap First = Map(version: ClusterFeature.ChangingMap.Version);

    [Fact]
    public void Nothing_changes_before_all_nodes_know_how()
    {
        var old = Map(version: 1);
        Assert.Equal(
            "the cluster version is 1; nodes and replicas change from version 2 on: kvctl cluster upgrade",
            Refusal(old, new ChangeClusterMap { RemoveNode = 1 }));
        var raised = Changed(old, new ChangeClusterMap { RaiseClusterVersion = 2 });
        Assert.Equal(2u, raised.ClusterVersion);
        Assert.Null(ClusterMapChanges.Apply(raised, new ChangeClusterMap { RaiseClusterVersion = 1 }).Map);
        // A node that does not support the new version stops here, because it could not apply later entries.
        Assert.Throws<InvariantViolationException>(
            () => ClusterMapChanges.Apply(old, new ChangeClusterMap { RaiseClusterVersion = 99 }));
    }

    [Fact]
    public void A_node_gets_the_next_id_once_and_ids_do_not_come_back()
    {
        var add = Add("10.0.0.9", incarnation: 9);
        var change = ClusterMapChanges.Apply(First, add);
        Assert.Equal((5ul, First.Revision + 1), (change.Number, change.Map!.Revision));
        var again = ClusterMapChanges.Apply(change.Map, add);
        Assert.Equal((null, 5ul), (again.Map, again.Number));

        var without = Changed(change.Map, new ChangeClusterMap { RemoveNode = 5 });
        Assert.Equal(6ul, ClusterMapChanges.Apply(without, Add("10.0.0.10", incarnation: 10)).Number);
        Assert.Null(ClusterMapChanges.Apply(without, new ChangeClusterMap { RemoveNode = 5 }).Refusal);
    }

    [Theory]
    [InlineData("10.0.0.1:7100", "10.0.0.9:7200", "10.0.0.1:7100 is the address of node 1")]
    [InlineData("10.0.0.9:7100", "10.0.0.2:7200", "10.0.0.2:7200 is the address of node 2")]
    [InlineData("10.0.0.9:7100", "10.0.0.9", "'10.0.0.9' is not a valid peer address; expected HOST:PORT")]
    [InlineData("10.0.0.9:70000", "10.0.0.9:7200",
        "'10.0.0.9:70000' is not a valid client address; expected HOST:PORT")]
    [InlineData("10.0.0.9:7100", "10.0.0.9:7100", "10.0.0.9:7100 cannot be both the client and the peer address")]
    public void An_address_belongs_to_one_node(string client, string peer, string refusal)
    {
        Assert.Equal(
            refusal, Refusal(
            First, new ChangeClusterMap { AddNode = new NodeRecord { ClientAddress = client, PeerAddress = peer,
            Incarnation = ByteString.CopyFrom(9) } }));
        Assert.Equal(
            refusal, Refusal(
            First, new ChangeClusterMap { SetNodeAddresses = new SetNodeAddresses { NodeId = 4, ClientAddress = client,
            PeerAddress = peer } }));
    }

    [Fact]
    public void A_node_changes_addresses_and_state_and_nothing_else()
    {
        var draining =
            Changed(First,
            new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = 2, State = (uint)NodeState.Draining } });
        var moved = Changed(
            draining, new ChangeClusterMap { SetNodeAddresses = new SetNodeAddresses { NodeId = 2,
            ClientAddress = "b:7100", PeerAddress = "b:7200" } });
        Assert.Equal(
            First.Find(new NodeId(2))! with { State = NodeState.Draining, ClientAddress = "b:7100",
            PeerAddress = "b:7200" }, moved.Find(new NodeId(2)));
        Assert.Equal("node 2 is being drained and accepts no replicas", Refusal(moved, Move(from: 0, to: 2, group: 2)));
    }

    [Fact]
    public void What_cannot_be_is_refused_by_name()
    {
        Assert.Equal(
            Keyless, Refusal(
            First, new ChangeClusterMap { AddNode = new NodeRecord { ClientAddress = "x:1", PeerAddress = "x:2" } }));
        Assert.Equal("there is no node 9", Refusal(First, new ChangeClusterMap { RemoveNode = 9 }));
        Assert.Equal(
            "node 1 holds replicas of 2 groups (0, 1): drain it first",
            Refusal(First, new ChangeClusterMap { RemoveNode = 1 }));
        Assert.Equal(
            "there is no node 9",
            Refusal(First, new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = 9 } }));
        Assert.Equal(
            "node state 7 is not known",
            Refusal(First, new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = 1, State = 7 } }));
        Assert.Equal("there is no group 9", Refusal(First, Move(from: 1, to: 4, group: 9)));
        Assert.Equal("there is no node 9", Refusal(First, Move(from: 1, to: 9)));
        Assert.Equal("group 1 has no replica 9", Refusal(First, Move(from: 9, to: 4)));
        Assert.Equal("node 2 already has a replica of group 1", Refusal(First, Move(from: 1, to: 2)));
        Assert.Equal(
            "a replica move must name a replica to remove, a target node, or both",
            Refusal(First, Move(from: 0, to: 0)));
        Assert.Equal("replica 4 cannot be removed, because it is the last voter of group 2",
            Refusal(First, Move(from: 4, to: 0, group: 2)));
        Assert.Equal("the cluster does not support this change of the cluster map",
            Refusal(First, new ChangeClusterMap()));
    }

    [Fact]
    public void Replicas_are_wished_for_and_copied_from_the_group()
    {
        var wished = Changed(First, Move(from: 1, to: 4));
        Assert.Equal([2ul, 3, 9], wished.Find(Data)!.Wanted.Select(replica => replica.Id.Value));
        Assert.Equal("the replicas of group 1 are already changing; wait until that change has finished",
            Refusal(wished, Move(from: 2, to: 0)));

        var learning = Changed(wished, Copy(index: 10, voters: [1, 2, 3], learners: [9]));
        Assert.Equal((4, 3), (learning.Find(Data)!.Replicas.Count, learning.Find(Data)!.Wanted.Count));
        var done = Changed(learning, Copy(index: 12, voters: [2, 3, 9]));
        Assert.Equal(
            [(2ul, 2ul, false), (3, 3, false), (9, 4, true)],
            done.Find(Data)!.Replicas.Select(replica => (replica.Id.Value, replica.Node.Value, replica.Joins)));
        Assert.Empty(done.Find(Data)!.Wanted);
        Assert.Null(ClusterMapChanges.Apply(done, Copy(index: 10, voters: [1, 2, 3], learners: [9])).Map);
        Assert.Equal(
            "the cluster map has no node for replica 8 of group 1", Refusal(done, Copy(index: 20, voters: [8])));
        Assert.Equal("group 1 has no voter", Refusal(done, Copy(index: 20, voters: [])));
    }

    /// <summary>
    /// The replica id that a cancelled move had reserved is not reused, because a leader with an older cluster map may
    /// still carry out that move.
    /// </summary>
    [Fact]
    public void A_move_is_taken_back_and_what_came_of_it_is_known()
    {
        var wished = Changed(First, Move(from: 1, to: 4));
        var back = Changed(wished, TakeBack(replica: 9));
        Assert.Empty(back.Find(Data)!.Wanted);
        Assert.Equal(10ul, ClusterMapChanges.Apply(back, Move(from: 1, to: 4)).Number);
        Assert.Null(ClusterMapChanges.Apply(back, TakeBack(replica: 9)).Map);

        // Request another move, which would keep replica 1. Then report that an earlier leader has carried out the
        // cancelled move after all, and replaced replica 1 with replica 9.
        var again = Changed(back, Move(from: 2, to: 4));
        var late = Copy(index: 10, voters: [2, 3, 9]);
        late.CopyReplicas.VoterNodes.Add([2, 3, 4]);
        var known = Changed(again, late).Find(Data)!;
        Assert.Equal((new NodeId(4), true), (known.Replicas[2].Node, known.Replicas[2].Joins));
        Assert.Empty(known.Wanted);
    }

    [Fact]
    public void A_node_without_its_disk_gets_other_replicas()
    {
        var replaced = Changed(First, Replace(node: 3, incarnation: 7));
        var node = replaced.Find(new NodeId(3))!;
        Assert.Equal((new ReplicaId(8), "10.0.0.3:7100"), (node.LostReplica, node.ClientAddress));
        Assert.Equal([3ul, 7], replaced.Groups.SelectMany(group => group.Replicas).Where(replaced.IsLost)
            .Select(replica => replica.Id.Value).Order().ToArray());
        Assert.Equal(9ul, ClusterMapChanges.Apply(replaced, Move(from: 3, to: 3)).Number);
        Assert.Equal("node 2 already has a replica of group 1", Refusal(replaced, Move(from: 3, to: 2)));
        var again = ClusterMapChanges.Apply(replaced, Replace(node: 3, incarnation: 7));
        Assert.Equal((null, 3ul), (again.Map, again.Number));
        Assert.Equal("this data directory belongs to node 3, so it cannot replace node 2; use an empty one",
            Refusal(replaced, Replace(node: 2, incarnation: 7)));
        Assert.Equal("there is no node 9", Refusal(First, Replace(node: 9, incarnation: 7)));
        var moved = Replace(node: 3, incarnation: 7);
        (moved.ReplaceNode.ClientAddress, moved.ReplaceNode.PeerAddress) = ("c:7100", "10.0.0.2:7200");
        Assert.Equal("10.0.0.2:7200 is the address of node 2", Refusal(First, moved));
        moved.ReplaceNode.PeerAddress = "c:7200";
        Assert.Equal("c:7200", Changed(First, moved).Find(new NodeId(3))!.PeerAddress);
    }

    [Fact]
    public void A_node_is_not_drained_without_room_elsewhere()
    {
        var drain = new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = 3,
            State = (uint)NodeState.Draining } };
        List<ReplicaDescriptor> everywhere =
            [.. First.Nodes.Select(
            (node, i) => new ReplicaDescriptor(new ReplicaId(10 + (ulong)i), node.Id, ReplicaKind.Voter))];
        var full = First.Next(groups: [First.Find(GroupId.Meta)!, new GroupDescriptor(new GroupId(2), everywhere)]);
        Assert.Equal("a group has 4 replicas on 4 active nodes, so no node can take over a replica: add a node first",
            Refusal(full, drain));
        var alone = First.Next(
            nodes: [.. First.Nodes.Select(
            node => node with { State = node.Id.Value == 3 ? NodeState.Active : NodeState.Draining })]);
        Assert.Equal("node 3 is the last one that can hold replicas: add a node first", Refusal(alone, drain));
        var recovered = Changed(First, new() { GiveUpNodes = new() { LostNodes = { 1, 2, 4 } } });
        Assert.Equal("node 3 is the last one that can hold replicas: add a node first", Refusal(recovered, drain));
    }

    [Fact]
    public void A_drain_does_not_take_a_removal_back()
    {
        var leaving = Changed(First, new() { SetNodeState = new() { NodeId = 3, State = (uint)NodeState.Leaving } });
        Assert.Equal("node 3 is being removed; run kvctl node undrain 3 to cancel the removal",
            Refusal(leaving, new() { SetNodeState = new() { NodeId = 3, State = (uint)NodeState.Draining } }));
    }

    [Fact]
    public void A_changed_map_is_stored_whole()
    {
        var map = Changed(
            Changed(Changed(First, Move(from: 1, to: 4)), Copy(index: 10, voters: [1, 2, 3], learners: [9])),
            Add("10.0.0.9", incarnation: 9));
        map = Changed(Changed(map, new ChangeClusterMap { ReplicasPerGroup = 5 }), Replace(node: 2, incarnation: 7));
        var record = ClusterMapCodec.ToRecord(map);
        var read = ClusterMapCodec.FromRecord(record);
        Assert.Equal(record, ClusterMapCodec.ToRecord(read));
        Assert.Equal((new NodeId(5), new ReplicaId(9)), (read.LastNode, read.LastReplica));
        Assert.Equal((5, new ReplicaId(9)), (read.ReplicasPerGroup, read.Find(new NodeId(2))!.LostReplica));
    }

    private static ClusterMap Changed(ClusterMap map, ChangeClusterMap change)
    {
        var result = ClusterMapChanges.Apply(map, change);
        Assert.Null(result.Refusal);
        return result.Map!;
    }

    private static string? Refusal(ClusterMap map, ChangeClusterMap change) =>
        ClusterMapChanges.Apply(map, change).Refusal?.Message;

    private static ChangeClusterMap Add(string host, byte incarnation) =>
        new() { AddNode = new NodeRecord { ClientAddress = $"{host}:7100", PeerAddress = $"{host}:7200",
            Incarnation = ByteString.CopyFrom(incarnation) } };

    private static ChangeClusterMap Move(ulong from, ulong to, ulong group = 1) =>
        new() { MoveReplica = new MoveReplica { GroupId = group, FromReplica = from, ToNode = to } };

    private static ChangeClusterMap TakeBack(ulong replica) =>
        new() { TakeMoveBack = new TakeMoveBack { GroupId = 1, ReplicaId = replica } };

    private static ChangeClusterMap Replace(ulong node, byte incarnation) =>
        new() { ReplaceNode = new ReplaceNode { NodeId = node, Incarnation = ByteString.CopyFrom(incarnation) } };

    private static ChangeClusterMap Copy(ulong index, ulong[] voters, params ulong[] learners) =>
        new() { CopyReplicas = new CopyReplicas { GroupId = 1, ConfigurationIndex = index, Voters = { voters },
            Learners = { learners } } };

    private static readonly GroupId Data = new(1);

    /// <summary>
    /// Creates four nodes that each have a replica of the meta group. Group 1 is on the first three nodes, and group 2
    /// is on the fourth.
    /// </summary>
    internal static ClusterMap Map(uint version)
    {
        List<NodeDescriptor> nodes =
            [.. Enumerable.Range(1, 4)
            .Select(i => new NodeDescriptor(new NodeId((ulong)i), $"10.0.0.{i}:7100", $"10.0.0.{i}:7200", ""))];
        return new ClusterMap(
            new byte[ClusterId.Bytes], 1, version, nodes,
            [Group(0, [5, 6, 7, 8], [1, 2, 3, 4]), Group(1, [1, 2, 3], [1, 2, 3]), Group(2, [4], [4])], [], []);
    }

    internal static GroupDescriptor Group(ulong id, ulong[] replicas, ulong[] nodes) =>
        new(new GroupId(id), [.. replicas.Select((replica, i) =>
            new ReplicaDescriptor(new ReplicaId(replica), new NodeId(nodes[i]), ReplicaKind.Voter))]);
}
