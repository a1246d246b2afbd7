using Google.Protobuf;
using KvStore.Node.Memory;
using KvStore.Node.Tests.Keyspaces;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Tests.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Memory;

/// <summary>What a cluster does while one of its nodes is short of memory.</summary>
public sealed class ShortOfMemoryTests
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(500);

    [Theory, InlineData(2, new[] { 0 }), InlineData(2, new[] { 1 })]
    [InlineData(3, new[] { 2 }), InlineData(3, new[] { 0, 1, 2 })]
    public void Deletions_and_reads_succeed_while_values_are_refused(int level, int[] nodes)
    {
        using var cluster = new TransactionCluster(1);
        var (world, a, b) = (cluster.World, cluster.A, cluster.B);
        foreach (var key in (string[])[a + 1, a + 2, a + 3, b]) world.Put(key, "1");
        Set(world, (MemoryLevel)level, nodes);

        AssertRefused(() => world.Put(a, "1"));
        AssertRefused(() => world.Run(cluster.Submit(a, Txn.Of(Txn.Delete(a), Txn.Put(b, "2")))));
        world.Run(world.Propose(cluster.LeaderOf(a), world.RangeOf(a), Delete(a + 1)));
        world.Run(cluster.Submit(a + 2, Txn.Of(Txn.Delete(a + 2), Txn.Delete(b))));
        Assert.Equal([null, null, "1", null], ((string[])[a + 1, a + 2, a + 3, b]).Select(key => world.Get(key)));
        world.WaitUntilConverged(cluster.GroupOf(a));

        Set(world, MemoryLevel.Normal, nodes);
        world.Put(a, "1");
    }

    [Fact]
    public void An_interval_is_deleted_only_as_fast_as_a_follower_has_memory()
    {
        using var world = VirtualCluster.Started(7);
        Send([.. Enumerable.Range(0, 1500).Select(i => TestBatch.Put($"a/{i:0000}", "1"))]);
        FollowerOf(world, "a/").Node.Memory.FreeBytes = 0;
        world.RunFor(Moment);

        AssertRefused(() => Send(Interval("a/0000", "a/1001")));
        AssertRefused(() => Send(Interval("a/0000", "a/0700"), Interval("a/0700", "a/1400")));
        var range = world.RangeOf("a/");
        Assert.True(world.WaitForLeaderOf(range.Group).Node.SpaceAlarms.LimitsDeletions(range));
        Set(world, MemoryLevel.NearlyFull, [0, 1, 2]);
        Send(Interval("a/0000", "a/1000"));
        AssertRefused(() => Send(Delete("a/1000")));
        world.RunFor(TimeSpan.FromSeconds(1));
        Send(Delete("a/1000"));
        Assert.Equal((null, null, "1"), (world.Get("a/0999"), world.Get("a/1000"), world.Get("a/1001")));

        static Command Interval(string start, string end) =>
            Txn.Command(Txn.Of(Txn.Nested(Txn.Of(Txn.DeleteInterval(start, end)))));

        void Send(params Command[] commands) =>
            world.Run(world.Propose(world.WaitForLeaderOf(world.RangeOf("a/").Group), world.RangeOf("a/"), commands));
    }

    [Fact]
    public void Leases_are_renewed_and_the_cluster_is_administered()
    {
        using var cluster = new KeyspaceCluster(2);
        var group = cluster.World.RangeOf("a").Group;
        var grant = new GroupCommand { GrantLease = new() { TimeToLiveUs = 60_000_000 } };
        Set(cluster.World, MemoryLevel.NearlyFull, [0, 1, 2]);
        var lease = (ulong)cluster.Call(group, grant).Number;
        Set(cluster.World, MemoryLevel.Full, [0, 1, 2]);

        AssertRefused(() => cluster.Call(group, grant));
        var probeOfBackup = new GroupCommand { GrantLease = new() { TimeToLiveUs = 1_000_000 } };
        Assert.Equal(lease + 1, (ulong)cluster.Call(group, probeOfBackup).Number);
        Assert.True(cluster.Call(group, new() { KeepLeasesAlive = new() { Leases = { lease } } }).Flag);
        Assert.Equal(CommandStatus.Ok, cluster.Call(group, new() { RevokeLease = new() { Lease = lease } }).Status);
        cluster.Create();
        cluster.BeginDrop();
        cluster.AwaitGone();
    }

    [Fact]
    public void A_range_does_not_move_to_a_node_without_memory()
    {
        using var cluster = new KeyspaceCluster(3);
        cluster.Create();
        cluster.Put("a", 1000);
        Set(cluster.World, MemoryLevel.NearlyFull, [2]);
        Assert.Equal(HandOffPhase.Aborted, cluster.End(cluster.BeginHandOff("")));
    }

    [Fact]
    public void A_voter_that_is_down_does_not_block_writes()
    {
        using var world = VirtualCluster.Started(4);
        var follower = FollowerOf(world, "a");
        follower.Node.Memory.Level = MemoryLevel.Full;
        world.RunFor(Moment);
        Assert.Contains($"node {follower.Id} is short", AssertRefused(() => world.Put("a", "1")).Message,
            StringComparison.Ordinal);
        follower.Kill();
        world.RunFor(TimeSpan.FromSeconds(3));
        world.Put("a", "1");
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_returning_follower_catches_up_only_while_it_has_memory(bool needsSnapshot)
    {
        using var world = VirtualCluster.Started(5, configure: options => needsSnapshot
            ? options with { CheckpointLogBytes = 1000, FollowerLagBytesMax = 1000 }
            : options with { CheckpointLogBytes = 64 << 20 });
        var (follower, group) = (FollowerOf(world, "a"), world.RangeOf("a").Group);
        follower.Kill();
        for (var i = 0; i < 100; i++) world.PutUntilAcknowledged($"a{i}", new string('x', 200));
        follower.Start();
        follower.Node.Memory.Level = needsSnapshot ? MemoryLevel.NearlyFull : MemoryLevel.Full;
        world.RunFor(TimeSpan.FromSeconds(3));
        Assert.Equal(0, world.StatusOf(follower, group).Keys);

        follower.Node.Memory.Level = MemoryLevel.Normal;
        world.WaitUntilConverged(group);
        Assert.Equal(100, world.StatusOf(follower, group).Keys);
    }

    [Theory, InlineData(0, 60, 0, 0), InlineData(1, 4, 0, 0), InlineData(1, 20, 30, 40), InlineData(2, 5, 80, 80)]
    public void History_is_compacted_early_for_a_follower(int level, int seconds, ulong least, ulong most)
    {
        using var world = VirtualCluster.Started(6);
        var range = world.RangeOf("a");
        for (var i = 0; i < 80; i++)
        {
            world.Put("a", new string('x', 10_000));
            if (i == 39) world.RunFor(TimeSpan.FromSeconds(35));
        }
        var follower = FollowerOf(world, "a");
        follower.Node.Memory.Level = (MemoryLevel)level;
        world.RunFor(TimeSpan.FromSeconds(seconds));
        Assert.InRange(follower.Node.CompactRevisionOf(range.Id)!.Value.Value, least, most);
    }

    private static VirtualNode FollowerOf(VirtualCluster world, string key) =>
        world.Nodes.First(node => node != world.WaitForLeaderOf(world.RangeOf(key).Group));

    private static Command Delete(string key) => new() { Delete = new() { Key = ByteString.CopyFromUtf8(key) } };

    private static void Set(VirtualCluster world, MemoryLevel level, int[] nodes)
    {
        foreach (var node in nodes) world.Nodes[node].Node.Memory.Level = level;
        world.RunFor(Moment);
    }

    private static NodeError AssertRefused(Action write)
    {
        var error = Assert.Throws<NodeException>(write).Error;
        Assert.Equal((NodeErrorCode.ResourceExhausted, NodeErrorReason.MemoryFull, false),
            (error.Code, error.Reason, error.OutcomeUnknown));
        return error;
    }
}
