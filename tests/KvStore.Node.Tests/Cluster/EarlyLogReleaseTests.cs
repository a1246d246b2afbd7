using KvStore.Raft;

namespace KvStore.Node.Tests.Cluster;

/// <summary>The sizes are the defaults divided by 1,024, so the load stands for a gigabyte.</summary>
public sealed class EarlyLogReleaseTests
{
    private const int SegmentBytes = 64 << 10, Puts = 90;
    private static readonly string Value = new('x', 12_000);

    [Theory, InlineData(3, 7), InlineData(1, 5)]
    public void Idle_groups_do_not_keep_old_segments(int nodes, int filesMax)
    {
        using var cluster = Started(nodes);

        for (var i = 0; i < Puts; i++) cluster.Put("a", Value);

        Assert.All(cluster.Nodes, node => Assert.InRange(node.Disk.List($"/data/{node.Id}/wal")
            .Count(name => name.EndsWith(".wal", StringComparison.Ordinal)), 2, filesMax));
        foreach (var node in cluster.Nodes) node.Crash();
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        Assert.Equal(Value, cluster.Get("a"));
    }

    [Fact]
    public void A_group_without_other_replicas_keeps_no_log_before_its_checkpoint()
    {
        using var cluster = Started(nodes: 1);

        cluster.Put("a", new string('x', SegmentBytes));
        cluster.RunFor(TimeSpan.FromSeconds(1));

        var status = cluster.StatusOf(cluster.Nodes[0], cluster.RangeOf("a").Group);
        Assert.Equal(status.Applied.Next, status.First);
    }

    [Theory, InlineData(15, false), InlineData(50, true)]
    public void Only_a_busy_group_needs_a_snapshot_and_only_after_a_long_outage(int puts, bool isLong)
    {
        using var cluster = Started(nodes: 3);
        var busy = cluster.RangeOf("a").Group;
        var idleKey = IdleKeyOf(cluster);
        var idle = cluster.RangeOf(idleKey).Group;
        var follower = cluster.Nodes.First(node => !node.Node.Leads(busy) && !node.Node.Leads(idle));
        follower.Kill();
        cluster.Put(idleKey, "missed");
        for (var i = 0; i < puts; i++) cluster.Put("a", Value);
        HashSet<GroupId> copied = [];
        cluster.Network.Sent = (_, _, frame) =>
            copied.UnionWith(frame.Chunks.Select(chunk => new GroupId(chunk.GroupId)));

        follower.Start();
        cluster.WaitUntilReady();

        Assert.Equal("missed", cluster.Get(idleKey, ReadConsistency.Stale, follower));
        Assert.Equal((isLong, false), (copied.Contains(busy), copied.Contains(idle)));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Followers_keep_the_log_of_a_quiet_group_while_one_of_its_nodes_is_down(int checkpoints)
    {
        using var cluster = Started(nodes: 3);
        var idle = cluster.RangeOf(IdleKeyOf(cluster)).Group;
        cluster.Nodes[2].Kill();
        cluster.RunFor(TimeSpan.FromSeconds(6));

        for (var i = 0; i < 50; i++) cluster.Put("a", Value);
        for (var i = 0; i < checkpoints; i++) cluster.Put(IdleKeyOf(cluster), new string('x', SegmentBytes));
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.All(cluster.Up, node => Assert.Equal(new LogIndex(1), cluster.StatusOf(node, idle).First));
    }

    private static string IdleKeyOf(VirtualCluster cluster) =>
        new[] { "horse", "pear", "zebra" }.First(key => cluster.RangeOf(key).Group != cluster.RangeOf("a").Group);

    private static VirtualCluster Started(int nodes) => VirtualCluster.Started(1, nodes, static options => options with
    {
        WalSegmentBytes = SegmentBytes, WalTargetBytes = 24 * SegmentBytes, CheckpointLogBytes = SegmentBytes,
        FollowerLagBytesMax = 4 * SegmentBytes,
    });
}
