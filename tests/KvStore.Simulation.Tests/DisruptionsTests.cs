using KvStore.Metamorphic.WholeStack.World;
using KvStore.Raft;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Tests;

/// <summary>The stack simulation excuses an error only with an event that these queries find.</summary>
public sealed class DisruptionsTests : IDisposable
{
    private static readonly GroupId Own = new(1), Other = new(2);

    private readonly VirtualCluster _cluster = VirtualCluster.Started(seed: 1, nodes: 5);
    private readonly Disruptions _disruptions;
    private readonly TimeSpan _began;

    public DisruptionsTests()
    {
        _disruptions = new Disruptions(_cluster);
        foreach (var group in _cluster.Map.Groups) _cluster.WaitForLeaderOf(group.Id);
        _disruptions.Observe(_cluster.Map);

        _cluster.RunFor(TimeSpan.FromMilliseconds(20));
        _began = _disruptions.Now;
    }

    [Fact]
    public void A_leader_change_counts_only_for_its_group()
    {
        var leader = _cluster.LeaderOf(Other)!;
        Assert.True(leader.Node.TransferLeadership(Other, NodesOf(Other).First(node => node != leader.Id)));
        _cluster.RunUntil(() => _cluster.LeaderOf(Other) != leader, TimeSpan.FromSeconds(5));

        _disruptions.Observe(_cluster.Map);

        Assert.Null(_disruptions.FindLeaderChange(_disruptions.WithAwaited([Own], _began), _began));
        Assert.Equal("group 2 has changed its leader", _disruptions.FindLeaderChange([Own, Other], _began));
    }

    [Fact]
    public void A_fault_counts_only_for_its_node_and_the_groups_with_a_replica_there()
    {
        var victim = NodesOf(Other).Except(NodesOf(Own)).First();
        _cluster.Network.Isolate(victim, _cluster.Nodes.Select(node => node.Id).Except([victim]));

        _disruptions.RecordFault("the isolation", _disruptions.FindImpairedNodes(), _cluster.Map);

        Assert.Null(_disruptions.FindFault([Own], _began));
        Assert.Null(_disruptions.FindFault(NodesOf(Own).First(), _began));
        Assert.Equal($"the isolation has affected group 2 on node {victim}", _disruptions.FindFault([Other], _began));
        Assert.Equal($"the isolation has affected node {victim}", _disruptions.FindFault(victim, _began));
    }

    [Fact]
    public void A_fault_of_one_group_spares_the_nodes_and_the_other_groups()
    {
        _disruptions.RecordFault("the silence", Other);

        Assert.Null(_disruptions.FindFault([GroupId.Meta, Own], _began));
        Assert.Null(_disruptions.FindFaultOfAnyNode(_began));
        Assert.Equal("the silence has affected group 2", _disruptions.FindFault([Other], _began));
    }

    [Fact]
    public void A_fault_counts_only_at_its_site()
    {
        using var standby = VirtualCluster.Started(seed: 2);
        var atStandby = new Disruptions(standby);
        var map = standby.Map;
        standby.Nodes[0].Kill();

        atStandby.RecordFault("the kill", atStandby.FindImpairedNodes(), map);
        _disruptions.RecordFault("the kill", _disruptions.FindImpairedNodes(), _cluster.Map);

        Assert.Null(_disruptions.FindFaultOfAnyNode(TimeSpan.Zero));
        Assert.Equal("the kill has affected node 1", atStandby.FindFaultOfAnyNode(TimeSpan.Zero));
    }

    public void Dispose() => _cluster.Dispose();

    private IEnumerable<NodeId> NodesOf(GroupId group) =>
        _cluster.Map.Find(group)!.Replicas.Select(replica => replica.Node);
}
