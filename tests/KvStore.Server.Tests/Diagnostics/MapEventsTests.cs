using KvStore.Server.Diagnostics;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Diagnostics;

public sealed class MapEventsTests
{
    private static readonly NodeDescriptor First = new(new(1), "a:1", "a:2", "");
    private static readonly NodeDescriptor Second = new(new(2), "b:1", "b:2", "");
    private static readonly ReplicaDescriptor Old = new(new(1), First.Id, ReplicaKind.Voter);
    private static readonly GroupDescriptor Group = new(new(1), [Old]);

    private ClusterMap _map = new(default, revision: 1, clusterVersion: 3, [First], [Group], [], []);

    [Fact]
    public void Each_step_in_the_life_of_a_node_is_one_event()
    {
        Expect("Node 2 is expected to join at b:1", _map.Next(nodes: [First, Second with { IsExpected = true }]));
        Expect("Node 2 joined at b:1", _map.Next(nodes: [First, Second]));
        var replaced = Second with { LostReplica = new(9), Incarnation = new byte[] { 1 } };
        Expect("Node 2 was replaced with an empty data directory", _map.Next(nodes: [First, replaced]));
        Expect("Node 2 is being drained", _map.Next(nodes: [First, replaced with { State = NodeState.Draining }]));
        Expect("Node 2 was removed", _map.Next(nodes: [First]));
        Expect("The cluster version was raised to 4", _map.Next(clusterVersion: 4));
        Assert.Empty(MapEvents.Between(_map, _map.Next(lastBackupSecond: 1)));
    }

    [Fact]
    public void Each_step_in_the_move_of_a_replica_is_one_event()
    {
        const string subject = "The replica of group 1 on node";
        var added = new ReplicaDescriptor(new(2), Second.Id, ReplicaKind.Voter);
        var moving = Group with { Wanted = [added] };
        Expect($"{subject} 2 is being built, in place of the one on node 1", _map.Next(groups: [moving]));
        Expect($"{subject} 2 is no longer wanted", _map.Next(groups: [Group]));
        _map = _map.Next(groups: [moving]);
        Expect($"{subject} 2 is now a learner",
            _map.Next(groups: [moving with { Replicas = [Old, added with { Kind = ReplicaKind.Learner }] }]));
        Expect($"{subject} 2 is now a voter", _map.Next(groups: [moving with { Replicas = [Old, added] }]));
        Expect($"{subject} 1 was removed", _map.Next(groups: [Group with { Replicas = [added] }]));
    }

    [Fact]
    public void A_recovery_names_the_lost_nodes()
    {
        var recovered = _map.Next(nodes: [First with { LostReplica = new(9) }]).After(new([First.Id], 0), 100);
        Assert.Equal(["The cluster was recovered from a loss of quorum. Lost nodes: 1", "Node 1 was declared lost"],
            MapEvents.Between(_map, recovered).Select(each => each.Message));
    }

    private void Expect(string message, ClusterMap next)
    {
        Assert.Equal(message, Assert.Single(MapEvents.Between(_map, next)).Message);
        _map = next;
    }
}
