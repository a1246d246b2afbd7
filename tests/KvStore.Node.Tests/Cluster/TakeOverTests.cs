using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Cluster;

/// <summary>After a permanent loss of quorum, the surviving replicas resume service.</summary>
public class TakeOverTests
{
    private static readonly TimeSpan Enough = TimeSpan.FromSeconds(30);
    private static readonly QuorumRecovery Lost = new([new(2), new(3)], UnixTimeMilliseconds: 1_800_000_000_000);

    [Fact]
    public void One_of_three_nodes_goes_on_with_all_that_it_holds()
    {
        using var cluster = VirtualCluster.Started(seed: 1, configure: options => options with { DataGroups = 2 });
        for (var i = 0; i < 20; i++) cluster.Put($"k{i}", $"{i}");
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Lose(cluster);
        Recover(cluster);

        for (var i = 0; i < 20; i++) Assert.Equal($"{i}", cluster.Get($"k{i}"));
        cluster.Put("k", "after");
        cluster.RunUntil(() => cluster.Map.Groups.All(group => group.Replicas is [{ Node.Value: 1 }]), Enough);
    }

    [Fact]
    public void Nothing_is_taken_over_while_a_quorum_lives()
    {
        using var cluster = VirtualCluster.Started(seed: 2);
        var node = cluster.Nodes[0].Node;
        Assert.Equal("the group still has a quorum of voters",
            cluster.Run(node.TakeOverAsync(GroupId.Meta, Lost with { LostNodes = [new NodeId(3)] })));
        Assert.Equal("the group has a leader, or this replica is not a voter",
            cluster.Run(node.TakeOverAsync(GroupId.Meta, Lost)));
        Assert.Equal("this node has no replica of the group",
            cluster.Run(node.TakeOverAsync(new GroupId(99), Lost)));
    }

    [Fact]
    public void No_revision_or_client_session_of_lost_entries_is_given_out_again()
    {
        using var cluster = VirtualCluster.Started(seed: 3);
        var group = cluster.RangeOf("k").Group;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster.Nodes[0].Crash();
        for (var i = 0; i < 20; i++) cluster.PutUntilAcknowledged("k", "lost");
        var (revision, session) = (cluster.Put("k", "lost").Revision, cluster.OpenSession(group));
        foreach (var node in cluster.Up.ToList()) node.Crash();
        cluster.Nodes[0].Start();
        Assert.NotNull(cluster.Nodes[0].Node.Map);
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Recover(cluster);

        Assert.Null(cluster.Get("k"));
        Assert.True(cluster.Put("k", "after").Revision > revision);
        Assert.True(cluster.OpenSession(group) > session);
    }

    [Fact]
    public void The_map_keeps_a_mark_and_only_empty_directories_get_the_lost_places()
    {
        using var cluster = VirtualCluster.Started(seed: 4);
        cluster.Put("k", "1");
        var (survivor, old) = (cluster.Nodes[0], cluster.Nodes[1].Node.Identity);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Lose(cluster);
        Recover(cluster);
        Assert.StartsWith("the data directory of node 2 is obsolete",
            survivor.Node.Peers.Refuse(old.Node, old.ClusterId.Span, old.Incarnation.Span), StringComparison.Ordinal);

        // Both nodes start with empty directories at the same time, and connect to each other.
        foreach (var node in cluster.Nodes.Skip(1))
        {
            node.Disk.DeleteDirectory($"/data/{node.Id}");
            node.Start();
        }
        foreach (var node in cluster.Nodes.Skip(1))
        {
            cluster.RunFor(TimeSpan.FromSeconds(5));
            Assert.True(node.Node.Membership.AwaitsAdmission);
            var incarnation = ByteString.CopyFrom(node.Node.Identity.Incarnation.Span);
            MemberTests.Change(cluster,
                new ChangeClusterMap { ReplaceNode = new() { NodeId = node.Id.Value, Incarnation = incarnation } });
        }
        cluster.RunUntil(
            () => cluster.Map.Groups.All(group => group is { Replicas.Count: 3, Wanted.Count: 0 }), Enough);
        foreach (var node in cluster.Nodes) node.Crash();
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        Assert.Equal("1", cluster.Get("k"));
        var stored = ClusterMapCodec.FromRecord(ClusterMapCodec.ToRecord(cluster.Map));
        Assert.Equal(Lost.LostNodes, Assert.Single(stored.Recoveries).LostNodes);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_survivor_knows_until_when_it_held_everything(bool leaseReads)
    {
        using var cluster =
            VirtualCluster.Started(seed: 5, configure: options => options with { LeaseReads = leaseReads });
        var (survivor, group) = (cluster.Nodes[0], cluster.RangeOf("k").Group);
        cluster.RunFor(TimeSpan.FromSeconds(2));
        for (var i = 0; i < 20; i++) cluster.Put("k", $"{i}");
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.All(cluster.Nodes, node => Assert.InRange(SecondsSinceWhole(node), 0, 0.3));
        Lose(cluster);
        cluster.RunFor(TimeSpan.FromSeconds(10));
        Assert.InRange(SecondsSinceWhole(survivor), 10, 12);
        Assert.InRange(cluster.StatusOf(survivor, group).WritesPerSecondMax, 9, 20);

        double SecondsSinceWhole(VirtualNode node) =>
            (node.Clock.Now - cluster.StatusOf(node, group).WholeAt!.Value).TotalSeconds;
    }

    [Fact]
    public void A_paused_survivor_does_not_claim_writes_that_it_missed()
    {
        var interval = TimeSpan.FromSeconds(2);
        using var cluster = VirtualCluster.Started(seed: 6,
            configure: options => options with { RecoveryPointInterval = interval });
        var (survivor, group) = (cluster.Nodes[0], cluster.RangeOf("k").Group);
        cluster.RunFor(TimeSpan.FromSeconds(10));
        var pausedAt = survivor.Clock.Now;
        survivor.Freeze(TimeSpan.FromSeconds(10));
        cluster.RunFor(TimeSpan.FromSeconds(3));
        cluster.PutUntilAcknowledged("k", "lost");
        foreach (var node in cluster.Nodes.Skip(1)) node.Crash();
        cluster.RunFor(TimeSpan.FromSeconds(15));

        var completeAt = cluster.StatusOf(survivor, group).CompleteAt!.Value;
        Assert.InRange(pausedAt - completeAt, TimeSpan.Zero, interval * 1.5);
    }

    private static void Recover(VirtualCluster cluster)
    {
        var survivor = cluster.Nodes[0].Node;
        foreach (var replica in survivor.Status().Replicas)
            Assert.Null(cluster.Run(survivor.TakeOverAsync(replica.Group, Lost)));
        cluster.WaitUntilReady();
        cluster.RunUntil(() => cluster.Map.Recoveries.Count > 0, Enough);
    }

    private static void Lose(VirtualCluster cluster)
    {
        foreach (var node in cluster.Nodes.Where(node => Lost.LostNodes.Contains(node.Id))) node.Crash();
        cluster.RunUntil(() => cluster.Nodes[0].Node.Status().Replicas.All(replica => replica.Leader == NodeId.None),
            Enough);
    }
}
