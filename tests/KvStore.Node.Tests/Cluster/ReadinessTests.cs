using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Cluster;

/// <summary>
/// A Kubernetes disruption budget relies on this property: while all nodes are ready, every group keeps its quorum if
/// any one node stops.
/// </summary>
public class ReadinessTests
{
    private static readonly GroupId Group = new(1);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    [Fact]
    public void A_node_stays_ready_while_it_receives_an_additional_replica()
    {
        using var cluster = Started(nodes: 4);
        var replicas = cluster.Map.Find(Group)!.Replicas;
        var target = cluster.Nodes.Single(node => replicas.All(replica => replica.Node != node.Id));
        cluster.Network.Filter = (_, _, frame) => frame.Chunks.Count == 0;
        MemberTests.Change(cluster, MemberTests.MoveTo(replicas[0].Id, target.Id));
        cluster.RunUntil(() => target.Node.Map!.Find(Group)!.Replicas.Any(each => each.Node == target.Id), Limit);
        Assert.Null(target.Node.NotReadyReason);
    }

    [Fact]
    public void A_node_is_not_ready_until_the_replacement_of_its_replica_votes()
    {
        using var cluster = Started(nodes: 3);
        var node = cluster.Nodes[2];
        var old = cluster.StatusOf(node, Group).Replica;
        MemberTests.Change(cluster, new() { ReseedReplica = new() { GroupId = Group.Value, ReplicaId = old.Value } });
        cluster.RunUntil(() => node.Node.NotReadyReason is not null, Limit);
        cluster.WaitUntilReady();
        Assert.Contains(node.Node.Map!.Find(Group)!.Replicas,
            replica => replica.Node == node.Id && replica.Id > old && replica.Kind == ReplicaKind.Voter);
    }

    [Fact]
    public void A_node_whose_voter_cannot_keep_up_becomes_unready()
    {
        using var cluster = Started(nodes: 3);
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(Group));
        cluster.Network.Filter = (_, to, frame) => to != follower.Id || frame.CalculateSize() < 10_000;
        cluster.PutUntilAcknowledged("k", new string('x', 50_000));
        cluster.RunUntil(() => follower.Node.NotReadyReason?.Contains("is behind", StringComparison.Ordinal) == true,
            Limit, () => follower.Node.NotReadyReason ?? "ready");
        cluster.Network.Filter = null;
        cluster.WaitUntilReady();
    }

    private static VirtualCluster Started(int nodes)
    {
        var cluster = VirtualCluster.Started(seed: 1, nodes,
            options => options with { DataGroups = 1, RecoveryPointInterval = TimeSpan.FromSeconds(2) });
        cluster.Put("k", "1");
        cluster.RunFor(TimeSpan.FromSeconds(2));
        return cluster;
    }
}
