using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Cluster;

public class FullDiskTests
{
    private const long ReserveBytes = 1 << 20;

    [Fact]
    public void Writes_are_refused_before_the_disk_of_a_follower_is_full_and_go_on_when_it_has_room()
    {
        using var cluster = VirtualCluster.Started(1);
        cluster.Put("apple", "red");
        var range = cluster.RangeOf("apple");
        var leader = cluster.WaitForLeaderOf(range.Group);
        var follower = cluster.Nodes.First(node => node != leader);
        // Other programs have filled the disk. The node detects this on its next write.
        follower.Disk.CapacityBytes = follower.Disk.UsedBytes + ReserveBytes - 1;
        cluster.Put("apple", "red");
        cluster.RunFor(TimeSpan.FromSeconds(2));
        for (var i = 0; i < 100; i++)
        {
            var refusal =
                Assert.Throws<NodeException>(
                    () => cluster.Run(
                        cluster.Propose(leader, range, TestBatch.Put("apple", new string('x', 50_000))))).Error;
            Assert.Equal((NodeErrorCode.ResourceExhausted, false), (refusal.Code, refusal.OutcomeUnknown));
            Assert.Contains($"the disk of node {follower.Id} is nearly full", refusal.Message,
                StringComparison.Ordinal);
        }
        Assert.Null(follower.Node.Failure);
        Assert.Equal("red", cluster.Get("apple"));
        follower.Disk.CapacityBytes = VirtualNode.DiskBytes;
        cluster.RunFor(TimeSpan.FromSeconds(2));
        cluster.Run(cluster.Propose(leader, range, TestBatch.Put("apple", "green")));
        cluster.WaitUntilConverged(range.Group);
    }

    [Fact]
    public void A_follower_that_is_down_does_not_keep_others_from_writing_though_its_disk_was_full()
    {
        using var cluster = VirtualCluster.Started(2);
        var leader = cluster.WaitForLeaderOf(cluster.RangeOf("apple").Group);
        var follower = cluster.Nodes.First(node => node != leader);
        follower.Disk.CapacityBytes = follower.Disk.UsedBytes + ReserveBytes - 1;
        cluster.Put("apple", "red");
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.Throws<NodeException>(() => cluster.Put("apple", "refused"));
        follower.Kill();
        cluster.PutUntilAcknowledged("apple", "green");
    }

    /// <summary>The entries that the node has missed exceed its free disk space.</summary>
    [Fact]
    public void A_node_that_comes_back_with_a_full_disk_takes_no_entries_until_there_is_room()
    {
        using var cluster = VirtualCluster.Started(3);
        var group = cluster.RangeOf("apple").Group;
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        follower.Kill();
        for (var i = 0; i < 100; i++) cluster.PutUntilAcknowledged("apple", $"{i}{new string('x', 50_000)}");
        follower.Disk.CapacityBytes = follower.Disk.UsedBytes + ReserveBytes / 4;
        follower.Start();
        cluster.RunFor(TimeSpan.FromSeconds(20));
        Assert.Null(follower.Node.Failure);
        follower.Disk.CapacityBytes = VirtualNode.DiskBytes;
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(group);
    }

    [Fact]
    public void A_snapshot_that_does_not_fit_waits_for_room()
    {
        using var cluster = VirtualCluster.Started(3,
            configure: options => options with { CheckpointLogBytes = 1 << 20, FollowerLagBytesMax = 1 << 20 });
        var group = cluster.RangeOf("apple").Group;
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        follower.Kill();
        for (var i = 0; i < 200; i++) cluster.PutUntilAcknowledged($"apple{i}", new string('x', 50_000));
        follower.Disk.CapacityBytes = follower.Disk.UsedBytes + 4 * ReserveBytes;
        follower.Start();
        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Null(follower.Node.Failure);
        Assert.Equal(0, cluster.StatusOf(follower, group).Keys);
        follower.Disk.CapacityBytes = VirtualNode.DiskBytes;
        cluster.WaitUntilConverged(group);
    }

    [Fact]
    public void The_log_gives_its_free_files_to_a_snapshot_that_needs_them()
    {
        using var cluster = VirtualCluster.Started(3);
        var (group, value) = (cluster.RangeOf("apple").Group, new string('x', 50_000));
        var elsewhere = new[] { "grape", "nut", "tomato" }.First(key => cluster.RangeOf(key).Group != group);
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        // Late checkpoints let the log grow, which leaves many free files. A restart would delete them.
        follower.Workers.Stalled = "background";
        for (var i = 0; i < 340; i++) cluster.Put(elsewhere, value);
        follower.Workers.Stalled = null;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster.Network.Isolate(follower.Id, cluster.Nodes.Where(node => node != follower).Select(node => node.Id));
        for (var i = 0; i < 500; i++) cluster.PutUntilAcknowledged($"apple{i}", value);
        follower.Disk.CapacityBytes = follower.Disk.UsedBytes + 26 * ReserveBytes;
        cluster.Network.Heal();
        cluster.WaitUntilConverged(group);
    }

    [Fact]
    public void A_new_replica_waits_for_room()
    {
        using var cluster = VirtualCluster.Started(8, nodes: 4, options => options with { DataGroups = 1 });
        var group = cluster.Map.Find(new Raft.GroupId(1))!;
        var target = cluster.Nodes.Single(node => group.Replicas.All(replica => replica.Node != node.Id));
        target.Disk.CapacityBytes = target.Disk.UsedBytes;
        MemberTests.Change(cluster, MemberTests.MoveTo(group.Replicas[2].Id, target.Id));
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.Null(target.Node.Failure);
        target.Disk.CapacityBytes = VirtualNode.DiskBytes;
        cluster.RunUntil(() => cluster.Map.Find(group.Id)!.Replicas.Any(
            replica => replica.Node == target.Id && replica.Kind == ReplicaKind.Voter), TimeSpan.FromSeconds(30));
    }

    /// <summary>
    /// The first entry of a leader's term must be accepted, because no node knows the cluster map until that entry is
    /// committed.
    /// </summary>
    [Fact]
    public void Nodes_with_nearly_full_disks_serve_reads_after_a_restart_of_all()
    {
        using var cluster = VirtualCluster.Started(5);
        cluster.Put("apple", "red");
        cluster.WaitUntilConverged(cluster.RangeOf("apple").Group);
        foreach (var node in cluster.Nodes)
        {
            node.Disk.CapacityBytes = node.Disk.UsedBytes + ReserveBytes / 4;
            node.Kill();
        }
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        Assert.Equal("red", cluster.Get("apple"));
        var refused = Assert.Throws<NodeException>(() => cluster.Put("apple", "green")).Error;
        Assert.Equal(NodeErrorCode.ResourceExhausted, refused.Code);
    }

    /// <summary>
    /// The node cannot catch up, but it still applies the committed entries in its log, and so learns the cluster map.
    /// </summary>
    [Fact]
    public void A_node_that_comes_back_behind_with_a_full_disk_knows_the_cluster_map_and_says_what_it_waits_for()
    {
        using var cluster = VirtualCluster.Started(6);
        cluster.Put("apple", "red");
        var group = cluster.RangeOf("apple").Group;
        cluster.WaitUntilConverged(group);
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        follower.Kill();
        for (var i = 0; i < 100; i++) cluster.PutUntilAcknowledged("apple", $"{i}{new string('x', 50_000)}");
        follower.Disk.CapacityBytes = follower.Disk.UsedBytes + ReserveBytes / 4;
        follower.Start();
        cluster.RunFor(TimeSpan.FromSeconds(20));
        Assert.NotNull(follower.Node.Map);
        Assert.Contains("disk is nearly full", follower.Node.NotReadyReason, StringComparison.Ordinal);
    }

    /// <summary>
    /// Old versions fill the disks of all nodes. While writes are refused, the log does not grow enough to trigger the
    /// checkpoint that would free them.
    /// </summary>
    [Fact]
    public void Old_versions_that_fill_the_disks_are_freed_within_a_minute_and_writes_go_on()
    {
        using var cluster =
            VirtualCluster.Started(4,
                configure: options => options with
                {
                    HistoryKept = TimeSpan.FromSeconds(30), CheckpointLogBytes = 1 << 20, DiskReserveBytes = 16 << 20,
                });
        for (var i = 0; i < 250; i++) cluster.PutUntilAcknowledged("apple", $"{i}{new string('x', 50_000)}");
        foreach (var node in cluster.Nodes) node.Disk.CapacityBytes = node.Disk.UsedBytes + (16 << 20) - 1;
        cluster.Put("apple", "red");
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.Equal(NodeErrorCode.ResourceExhausted,
            Assert.Throws<NodeException>(() => cluster.Put("apple", "late")).Error.Code);
        cluster.RunFor(TimeSpan.FromSeconds(90));
        cluster.Put("apple", "green");
    }
}
