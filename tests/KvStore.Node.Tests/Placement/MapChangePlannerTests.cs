using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Placement;

/// <summary>Checks each change that the meta group's leader plans, until no change remains.</summary>
public class MapChangePlannerTests
{
    private static readonly ClusterMap First = ClusterMapChangesTests.Map(ClusterFeature.ChangingMap.Version);

    [Fact]
    public void A_node_that_leaves_gives_its_replicas_away_and_the_meta_groups_last()
    {
        var map = Changed(
            First, new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = 3,
            State = (uint)NodeState.Leaving } });
        Assert.Equal(Move(group: 1, from: 3, to: 4), Next(map));
        Assert.Null(Next(map, silent: 4));
        map = Finished(Changed(map, Next(map)!), 1, [1, 2, 9]);
        Assert.Equal(Move(group: 0, from: 7, to: 0), Next(map));
        map = Changed(map, Next(map)!);
        Assert.Null(Next(map));
        map = Finished(map, 0, [5, 6, 8]);
        Assert.Equal(new ChangeClusterMap { RemoveNode = 3 }, Next(map));
        Assert.Null(Next(Changed(map, Next(map)!)));
    }

    [Fact]
    public void A_live_node_that_waits_to_leave_lets_the_dead_one_go_first()
    {
        var map = Finished(Changed(Finished(First, 1, [1, 2]), Move(group: 2, from: 4, to: 1)), 2, [9]);
        map = Leaving(Leaving(map, 3), 4);
        Assert.Equal(Move(group: 0, from: 8, to: 0), Next(map, silent: 4));

        static ClusterMap Leaving(ClusterMap map, ulong node) =>
            Changed(map, new() { SetNodeState = new() { NodeId = node, State = (uint)NodeState.Leaving } });
    }

    [Fact]
    public void A_node_without_its_disk_gets_the_meta_groups_replica_first_and_the_others_when_it_answers()
    {
        var map = Changed(First, new ChangeClusterMap { ReplaceNode = new ReplaceNode { NodeId = 3,
            Incarnation = ByteString.CopyFrom(7) } });
        Assert.Equal(Move(group: 0, from: 7, to: 3), Next(map, silent: 3));
        map = Finished(Changed(map, Next(map)!), 0, [5, 6, 8], learners: [9]);
        Assert.Null(MapChangePlanner.Of(map, Silence(TimeSpan.FromMinutes(1), 3)));
        var pick = Next(map)!;
        Assert.Equal([5ul, 6, 8, 9], pick.PickVoters.Voters);
        map = Finished(Changed(map, pick), 0, [5, 6, 8, 9]);
        Assert.Equal(Move(group: 1, from: 3, to: 3), Next(map));
        Assert.Null(Next(Finished(Changed(map, Next(map)!), 1, [1, 2, 10])));
    }

    [Fact]
    public void A_node_that_is_silent_for_long_is_replaced_unless_a_second_one_is_silent_too()
    {
        Assert.Equal(Move(group: 1, from: 3, to: 4), Next(First, silent: 3));
        Assert.Null(Next(First, silent: [2, 3]));
        Assert.Null(MapChangePlanner.Of(First, Silence(TimeSpan.FromMinutes(29), 3)));
        // Node 4 is now draining, so no node can take over the replica of the unresponsive node 3. The planner must
        // propose no change.
        var full = Changed(First, new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = 4,
            State = (uint)NodeState.Draining } });
        full = Finished(Changed(full, Move(group: 2, from: 4, to: 1)), 2, [9]);
        Assert.Null(Next(full, silent: 3));
    }

    [Fact]
    public void A_group_has_as_many_replicas_as_configured()
    {
        var map = Changed(First, new ChangeClusterMap { ReplicasPerGroup = 3 });
        Assert.Equal(Move(group: 2, from: 0, to: 1), Next(map));
        map = Finished(Changed(map, Next(map)!), 2, [4, 9]);
        map = Finished(Changed(map, Next(map)!), 2, [4, 9, 10]);
        Assert.Null(Next(map));
        map = Changed(map, new ChangeClusterMap { ReplicasPerGroup = 1 });
        Assert.Equal(Move(group: 1, from: 3, to: 0), Next(map, silent: 3));
        Assert.Null(Next(map, silent: [1, 2]));
    }

    [Fact]
    public void Replicas_are_spread_over_nodes_and_zones_and_then_rest()
    {
        var zones = new[] { "a", "a", "b", "c" };
        List<GroupDescriptor> groups = [First.Find(GroupId.Meta)!];
        for (ulong i = 1; i <= 8; i++) groups.Add(ClusterMapChangesTests.Group(i, [i * 10, i * 10 + 1], [1, 2]));
        var map = First.Next(
            nodes: [.. First.Nodes.Select((node, i) => node with { Zone = zones[i] })], groups: groups);
        map = Changed(map, new ChangeClusterMap { ReplicasPerGroup = 2 });
        var moves = 0;
        for (; Next(map) is { MoveReplica: { } move } change; moves++)
        {
            var changed = ClusterMapChanges.Apply(map, change);
            var group = map.Find(new GroupId(move.GroupId))!;
            map = Finished(changed.Map!, move.GroupId, [.. group.Replicas.Select(replica => replica.Id.Value)
                .Where(replica => replica != move.FromReplica), changed.Number]);
        }

        Assert.Equal([4, 4, 4, 4], map.Nodes.Select(node => map.Groups.Skip(1).Count(
            group => group.Replicas.Any(replica => replica.Node == node.Id))));
        Assert.All(map.Groups.Skip(1), group => Assert.Equal(
            2, group.Replicas.Select(replica => map.Find(replica.Node)!.Zone).Distinct().Count()));
        Assert.Equal(8, moves);
        Assert.Null(Next(map));
    }

    [Fact]
    public void A_move_to_a_node_that_went_silent_is_taken_back()
    {
        var map = Changed(First, Move(group: 1, from: 1, to: 4));
        Assert.Null(Next(map));
        Assert.Equal(new ChangeClusterMap { TakeMoveBack = new TakeMoveBack { GroupId = 1, ReplicaId = 9 } },
            Next(map, silent: 4));
        // The new replica (9) has joined, but its node became unresponsive before the old replica left. The planner
        // therefore undoes the move.
        map = Finished(map, 1, [1, 2, 3, 9]);
        Assert.Equal(9ul, Next(map, silent: 4)!.TakeMoveBack.ReplicaId);
        map = Changed(Changed(map, Next(map, silent: 4)!), new ChangeClusterMap { ReplicasPerGroup = 3 });
        Assert.Equal(Move(group: 1, from: 9, to: 0), Next(map, silent: 4));
    }

    [Fact]
    public void A_disk_that_is_lost_during_a_move_holds_nothing_up_though_its_node_answers_again()
    {
        var map = Changed(Changed(First, new ChangeClusterMap { ReplicasPerGroup = 3 }), Move(1, from: 1, to: 4));
        map = Changed(Finished(map, 1, [1, 2, 3, 9]), new ChangeClusterMap { ReplaceNode = new ReplaceNode
            { NodeId = 3, Incarnation = ByteString.CopyFrom(7) } });
        map = Finished(Changed(map, Move(group: 0, from: 7, to: 3)), 0, [5, 6, 8], learners: [10]);
        map = Finished(map, 0, [5, 6, 8, 10]);
        Assert.Equal(new TakeMoveBack { GroupId = 1, ReplicaId = 3 }, Next(map)?.TakeMoveBack);
        Assert.Equal(Move(group: 1, from: 3, to: 0), Next(Changed(map, Next(map)!)));
    }

    [Fact]
    public void A_lost_replica_whose_successor_is_there_only_goes()
    {
        var map = Changed(First, new ChangeClusterMap { ReplaceNode = new ReplaceNode { NodeId = 3,
            Incarnation = ByteString.CopyFrom(7) } });
        map = Finished(Changed(map, Next(map)!), 0, [5, 6, 7, 8], learners: [9]);
        map = Changed(map, new ChangeClusterMap { TakeMoveBack = Next(map, silent: 1)!.TakeMoveBack });
        Assert.Equal(Move(group: 0, from: 7, to: 0), Next(map));
    }

    [Fact]
    public void A_replica_that_is_damaged_while_it_comes_is_made_anew()
    {
        var map = Finished(Changed(First, Move(group: 1, from: 1, to: 4)), 1, [1, 2, 3], learners: [9]);
        map = Changed(map, new ChangeClusterMap { ReseedReplica = new ReseedReplica { GroupId = 1, ReplicaId = 9 } });
        Assert.Equal([2ul, 3, 10], map.Find(new GroupId(1))!.Wanted.Select(wanted => wanted.Id.Value));
    }

    [Fact]
    public void A_reseed_that_waits_for_a_dead_node_is_taken_back_so_that_this_can_be_replaced()
    {
        var map = Changed(First, new() { ReseedReplica = new() { GroupId = 1, ReplicaId = 1 } });
        Assert.Equal(new TakeMoveBack { GroupId = 1, ReplicaId = 2 }, Next(map, silent: 2)?.TakeMoveBack);
    }

    [Fact]
    public void A_learner_that_a_taken_back_move_leaves_costs_no_voter()
    {
        var map = Changed(First, new ChangeClusterMap { ReplicasPerGroup = 3 });
        map = Finished(Changed(map, Next(map)!), 2, [4, 9]);
        map = Finished(Changed(map, Next(map)!), 2, [4, 9, 10]);
        map = Finished(Changed(map, Move(group: 1, from: 1, to: 4)), 1, [1, 2, 3], learners: [11]);
        map = Changed(map, new ChangeClusterMap { TakeMoveBack = new TakeMoveBack { GroupId = 1, ReplicaId = 11 } });
        Assert.Null(Next(map));
    }

    [Fact]
    public void Every_node_has_a_replica_of_the_meta_group_and_at_most_five_vote()
    {
        var map = First;
        for (byte i = 5; i <= 7; i++)
            map = Changed(map, new ChangeClusterMap { AddNode = new NodeRecord { ClientAddress = $"10.0.0.{i}:7100",
                PeerAddress = $"10.0.0.{i}:7200", Incarnation = ByteString.CopyFrom(i) } });
        ulong[] voters = [5, 6, 7, 8];
        for (ulong i = 5; i <= 7; i++)
        {
            Assert.Equal(Move(group: 0, from: 0, to: i), Next(map));
            map = Finished(
                Changed(map, Next(map)!), 0, voters, [.. Enumerable.Range(9, (int)i - 4).Select(n => (ulong)n)]);
        }

        Assert.Equal([5ul, 6, 7, 8, 9], Next(map)!.PickVoters.Voters);
        map = Finished(Changed(map, Next(map)!), 0, [5, 6, 7, 8, 9], [10, 11]);
        Assert.Null(Next(map));
        // A permanently unresponsive voter is replaced by a live replica.
        Assert.Equal([6ul, 7, 8, 9, 10], Next(map, silent: 1)!.PickVoters.Voters);
    }

    private static ChangeClusterMap? Next(ClusterMap map, params ulong[] silent) =>
        MapChangePlanner.Of(map, Silence(TimeSpan.FromHours(1), silent));

    private static NodeLiveness Silence(TimeSpan time, params ulong[] silent) =>
        new(node => silent.Contains(node.Value) ? time : TimeSpan.Zero, TimeSpan.FromSeconds(1),
            TimeSpan.FromSeconds(20), TimeSpan.FromMinutes(30));

    private static ClusterMap Finished(ClusterMap map, ulong group, ulong[] voters, params ulong[] learners) =>
        Changed(map, new ChangeClusterMap { CopyReplicas = new CopyReplicas { GroupId = group,
            ConfigurationIndex = map.Find(new GroupId(group))!.ConfigurationIndex + 1, Voters = { voters },
            Learners = { learners } } });

    private static ChangeClusterMap Move(ulong group, ulong from, ulong to) =>
        new() { MoveReplica = new MoveReplica { GroupId = group, FromReplica = from, ToNode = to } };

    private static ClusterMap Changed(ClusterMap map, ChangeClusterMap change)
    {
        var result = ClusterMapChanges.Apply(map, change);
        Assert.Null(result.Refusal);
        return result.Map!;
    }
}
