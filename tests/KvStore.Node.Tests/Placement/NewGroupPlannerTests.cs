using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Placement;

/// <summary>
/// Tests when the planner adds Raft groups to a growing cluster, where it places their replicas, and how the new groups
/// affect the resource budgets of a node.
/// </summary>
public sealed class NewGroupPlannerTests
{
    [Theory, InlineData(3, 4), InlineData(4, 5), InlineData(5, 6), InlineData(6, 8), InlineData(12, 16)]
    [InlineData(51, 64)]
    [Trait("Category", "Long")]
    public void Nodes_that_join_one_by_one_get_about_four_replicas_each(int nodes, int groups)
    {
        var map = First();
        while (map.Nodes.Count < nodes) map = Settled(Joined(map));

        Assert.Equal(groups, Data(map).Count);
        if (nodes % 3 != 0) return;
        var held = map.Nodes.Select(node => Data(map).Count(group => group.Replicas.Any(on => on.Node == node.Id)));
        Assert.InRange(held.Max() - held.Min(), 0, 1);
        Assert.All(Data(map),
            group => Assert.Equal(3, group.Replicas.DistinctBy(on => map.Find(on.Node)!.Zone).Count()));
    }

    [Fact]
    public void Three_nodes_that_join_together_get_new_groups_with_different_first_leaders()
    {
        var before = Joined(Joined(Joined(First())));

        var map = Settled(before);

        Assert.Equal(Data(before), Data(map).Take(4));
        Assert.Equal(3, Data(map).Skip(4).DistinctBy(group => group.Replicas.MinBy(on => on.Id)!.Node).Count());
    }

    [Fact]
    public void No_group_is_added_without_balancing_or_during_a_repair()
    {
        var map = Joined(Joined(First()));
        Assert.NotNull(Next(map)!.AddGroup);

        Assert.Null(Next(map.Next(balancing: BalancingMode.Off))!.AddGroup);
        Assert.Null(Next(map.Next(balancing: BalancingMode.Paused))!.AddGroup);
        Assert.Null(NewGroupPlanner.Next(map, node => node.Value != 1));
        Assert.Null(NewGroupPlanner.Next(Changed(map, new() { SetNodeState = new() { NodeId = 1, State = 1 } }), _ =>
            true));
        Assert.DoesNotContain(4UL, NewGroupPlanner.Next(map, node => node.Value != 4)!.Nodes);
    }

    [Fact]
    public void A_repeated_change_adds_nothing_and_bad_ones_are_refused()
    {
        var add = new ChangeClusterMap { AddGroup = new() { GroupId = 5, Nodes = { 1, 2, 3 } } };
        Assert.Equal(MapChange.None(5), ClusterMapChanges.Apply(Changed(First(), add), add));
        Assert.NotNull(ClusterMapChanges.Apply(First().Next(clusterVersion: 2), add).Refusal);

        Assert.Equal("the next group id is 5, not 6", Refusal(First(), 6, 1));
        Assert.Equal("no node can hold a replica of the new group", Refusal(First(), 5));
        Assert.Equal("a node can hold only one replica of the new group", Refusal(First(), 5, 1, 1));
        Assert.Equal("node 4 is not an active member of the cluster", Refusal(First(), 5, 4));
        Assert.Equal("the cluster already has the maximum of 64 data groups", Refusal(First(groups: 64), 65, 1));

        static string? Refusal(ClusterMap map, ulong group, params ulong[] nodes) =>
            GroupChanges.Add(map, new AddGroup { GroupId = group, Nodes = { nodes } }).Refusal?.Message;
    }

    [Fact]
    public void A_recovery_skips_the_ids_of_groups_that_the_meta_group_may_have_lost()
    {
        var recovered = Changed(First(), new() { GiveUpNodes = new() { LostNodes = { 3 } } });

        Assert.Equal(new GroupId(101), GroupChanges.NextId(recovered));
        Assert.True(GroupChanges.MayBeAddedLater(First(), new GroupId(101)));
    }

    [Theory]
    [InlineData(4, BalancingMode.On, 64, 64), InlineData(16, BalancingMode.On, 16, 24)]
    [InlineData(64, BalancingMode.Paused, 8, 6), InlineData(16, BalancingMode.Off, 64, 24)]
    public void The_limits_of_a_group_shrink_with_the_replicas_on_its_nodes(
        int groups, BalancingMode balancing, long limitMebibytes, long checkpointMebibytes)
    {
        var budgets = new NodeBudgets(new() { Id = new NodeId(1), DataDirectory = "/", Founders = [], Token = "" });

        budgets.Divide(First(groups).Next(balancing: balancing), new NoStores());

        Assert.Equal(limitMebibytes << 20, budgets.LimitOf(new GroupId(1), 64 << 20));
        Assert.Equal(checkpointMebibytes << 20, budgets.CheckpointBytes);
    }

    private static ClusterMap First(int groups = 4)
    {
        InitialNode[] founders =
            [.. new ulong[] { 1, 2, 3 }.Select(i => new InitialNode(new NodeId(i), $"n{i}:1", $"n{i}:2", $"{i % 3}"))];
        return ClusterMapCodec.TryBuild(InitialClusterMap.Build(new BootstrapSettings("token", founders, groups, 3)))!
            .Next(ClusterFeature.MovingRanges.Version, replicasPerGroup: 3, balancing: BalancingMode.On);
    }

    /// <summary>Adds a node in the next of three zones, with its replica of the meta group.</summary>
    private static ClusterMap Joined(ClusterMap map)
    {
        var id = map.LastNode.Value + 1;
        map = Changed(map, new()
        {
            AddNode = new()
            {
                ClientAddress = $"n{id}:1", PeerAddress = $"n{id}:2", Zone = $"{id % 3}",
                Incarnation = ByteString.CopyFromUtf8($"{id}"),
            },
        });
        while (MetaGroupPlanner.Of(map, AllLive) is { } change) map = CarriedOut(Changed(map, change));
        return map;
    }

    private static ClusterMap Settled(ClusterMap map)
    {
        while (Next(map) is { } change) map = CarriedOut(Changed(map, change));
        return map;
    }

    private static ClusterMap CarriedOut(ClusterMap map) => map.Next(groups:
        [.. map.Groups.Select(group => group.Wanted.Count == 0 ? group : new GroupDescriptor(group.Id, group.Wanted))]);

    private static NodeLiveness AllLive =>
        new(_ => TimeSpan.Zero, TimeSpan.MaxValue, TimeSpan.MaxValue, TimeSpan.MaxValue);

    private static ChangeClusterMap? Next(ClusterMap map) => MapChangePlanner.Of(map, AllLive);

    private static List<GroupDescriptor> Data(ClusterMap map) => [.. map.Groups.Skip(1)];

    private static ClusterMap Changed(ClusterMap map, ChangeClusterMap change)
    {
        var result = ClusterMapChanges.Apply(map, change);
        Assert.Null(result.Refusal);
        return result.Map!;
    }

    private sealed class NoStores : IRecordStoreFactory
    {
        public IRecordStore Open(string directory) => throw new NotSupportedException();
    }
}
