using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Cluster;

/// <summary>A replica is replaced by a new replica on the same node while another fault occurs.</summary>
public class ReseedTests
{
    private static readonly GroupId Group = new(1);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    [Fact]
    public void A_replica_keeps_its_data_for_as_long_as_a_quorum_needs_it()
    {
        using var cluster = Started(nodes: 2);
        var old = Reseed(cluster, Group, cluster.Nodes[1]);
        WaitUntilWhole(cluster, without: old);
    }

    [Fact]
    public void A_reseed_of_the_meta_group_cancels_no_other_move_to_its_node()
    {
        using var cluster = Started(nodes: 3);
        var node = cluster.Nodes.Last(each => each != cluster.LeaderOf(GroupId.Meta));
        cluster.RunFor(cluster.OptionsOf(node.Id).MoveBackAfter);
        Reseed(cluster, GroupId.Meta, node);
        var old = Reseed(cluster, Group, node);
        var added = cluster.Map.LastReplica;

        node.Freeze(TimeSpan.FromSeconds(2));
        WaitUntilWhole(cluster, without: old);

        Assert.True(Holds(node, added));
    }

    [Fact]
    public void A_reseed_that_is_taken_back_leaves_no_voter_without_data()
    {
        using var cluster = Started(nodes: 3);
        var node = cluster.Nodes[2];
        var old = Reseed(cluster, Group, node);
        cluster.RunUntil(() => !Holds(node, old), Limit);
        MemberTests.Change(cluster,
            new() { TakeMoveBack = new() { GroupId = Group.Value, ReplicaId = cluster.Map.LastReplica.Value } });
        WaitUntilWhole(cluster, without: old);
    }

    [Fact]
    public void A_node_that_was_away_while_its_replica_of_the_meta_group_was_reseeded_gets_the_new_one()
    {
        using var cluster = Started(nodes: 6);
        var node = cluster.MachineOf(
            cluster.Map.Find(GroupId.Meta)!.Replicas.Single(replica => replica.Kind == ReplicaKind.Learner).Node);
        node.Kill();
        var old = Reseed(cluster, GroupId.Meta, node);
        cluster.RunFor(TimeSpan.FromSeconds(5));
        node.Start();
        WaitUntilWhole(cluster, without: old);
    }

    /// <summary>
    /// With <c>losesMap</c>, the node's copy of the cluster map is corrupt too, so the node cannot look up which
    /// replica the corrupt directory held.
    /// </summary>
    [Theory, InlineData(false), InlineData(true)]
    public void A_damaged_replica_that_was_moved_away_meanwhile_goes(bool losesMap)
    {
        using var cluster = Started(nodes: 4);
        var replicas = cluster.Map.Find(Group)!.Replicas;
        var (old, free) = (replicas[2], cluster.Nodes.Single(each => replicas.All(held => held.Node != each.Id)));
        var node = cluster.MachineOf(old.Node);
        node.Kill();
        Corruption(node, Group);
        if (losesMap) Corruption(node, GroupId.Meta);
        MemberTests.Change(cluster, MemberTests.MoveTo(old.Id, free.Id));
        WaitUntilWhole(cluster, without: old.Id);
        node.Start();
        cluster.RunUntil(() => node.Node.Status().Replicas.All(replica => replica.Group != Group), Limit);
    }

    [Fact]
    public void A_voter_whose_node_has_given_it_up_is_replaced()
    {
        using var cluster = Started(nodes: 3);
        var node = cluster.Nodes[2];
        var old = cluster.StatusOf(node, Group).Replica;
        node.Kill();
        new ReplicaTombstones(node.Disk, "/data/3").Add(Group, old);
        node.Start();
        WaitUntilWhole(cluster, without: old);
    }

    [Fact]
    public void A_replica_whose_name_is_damaged_along_with_its_store_is_fetched_anew()
    {
        using var cluster = Started(nodes: 3);
        var node = cluster.Nodes[2];
        WaitUntilWhole(cluster, without: Reseed(cluster, Group, node));
        var old = cluster.StatusOf(node, Group).Replica;
        node.Kill();
        Corruption(node, Group);
        Corruption(node, Group, "REPLICA");
        node.Start();
        WaitUntilWhole(cluster, without: old);
    }

    [Fact]
    public void A_missing_name_waits_for_room_on_the_disk()
    {
        using var cluster = Started(nodes: 3);
        var node = cluster.Nodes[2];
        node.Kill();
        node.Disk.DeleteFile("/data/3/REPLICA-1");
        node.Start();
        node.Disk.CapacityBytes = 1;
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.Null(node.Node.Failure);
        node.Disk.CapacityBytes = VirtualNode.DiskBytes;
        cluster.RunUntil(() => node.Disk.FileExists("/data/3/REPLICA-1"), Limit);
    }

    private static VirtualCluster Started(int nodes)
    {
        var cluster = VirtualCluster.Started(seed: 1, nodes, options => options with { DataGroups = 1 });
        cluster.Put("k", "1");
        cluster.RunFor(TimeSpan.FromSeconds(2));
        return cluster;
    }

    private static void Corruption(VirtualNode node, GroupId group, string file = "CURRENT") =>
        DurableFile.Write(node.Disk, $"/data/{node.Id}/groups/{group}", file, "damage"u8.ToArray());

    private static ReplicaId Reseed(VirtualCluster cluster, GroupId group, VirtualNode node)
    {
        var old = cluster.Map.Find(group)!.Replicas.Single(replica => replica.Node == node.Id).Id;
        MemberTests.Change(cluster, new() { ReseedReplica = new() { GroupId = group.Value, ReplicaId = old.Value } });
        return old;
    }

    private static bool Holds(VirtualNode node, ReplicaId id) =>
        node.Node.Status().Replicas.Any(replica => replica.Replica == id);

    private static void WaitUntilWhole(VirtualCluster cluster, ReplicaId without)
    {
        cluster.RunUntil(() => cluster.Up.All(node => node.Node.Map is { } map
            && map.Groups.All(group => group.Wanted.Count == 0 && group.Replicas.All(each => each.Id != without)
                && group.Replicas.Count(each => each.Kind == ReplicaKind.Voter) >= Math.Min(3, map.Nodes.Count))),
            Limit);
        cluster.WaitUntilReady();
        Assert.Equal("1", cluster.Get("k"));
    }
}
