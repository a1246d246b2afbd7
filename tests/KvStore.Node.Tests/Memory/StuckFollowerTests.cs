using Google.Protobuf;
using KvStore.Node.Memory;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Memory;

/// <summary>
/// A follower that lacks the memory to catch up receives no deletions either, so it may never free any memory.
/// </summary>
public sealed class StuckFollowerTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void It_does_not_block_writes_unless_the_quorum_needs_it(bool needsSnapshot)
    {
        using var world = VirtualCluster.Started(5, configure: options => needsSnapshot
            ? options with { CheckpointLogBytes = 1000, FollowerLagBytesMax = 1000 }
            : options with { CheckpointLogBytes = 64 << 20 });
        var leader = world.WaitForLeaderOf(world.RangeOf("a").Group);
        var follower = world.Nodes.First(node => node != leader);
        follower.Kill();
        for (var i = 0; i < 100; i++) world.PutUntilAcknowledged($"a{i}", new string('x', 200));
        follower.Start();
        follower.Node.Memory.Level = needsSnapshot ? MemoryLevel.NearlyFull : MemoryLevel.Full;
        world.RunFor(TimeSpan.FromSeconds(3));

        world.Put("a", "1");

        Assert.Equal("1", world.Get("a"));
        world.Nodes.Single(node => node != leader && node != follower).Kill();
        world.RunFor(TimeSpan.FromSeconds(2));
        AssertPutIsRefused(world);
    }

    [Fact]
    public void A_new_leader_commits_with_a_full_follower()
    {
        using var world = VirtualCluster.Started(5);
        for (var i = 0; i < 100; i++) world.Put($"a{i}", "1");
        var (leader, full) = FillFollower(world);
        var (range, other) = (world.RangeOf("a"), world.Nodes.Single(node => node != leader && node != full));
        var last = world.StatusOf(leader, range.Group).Last;

        world.Network.Cut(leader.Id, full.Id);
        _ = world.Propose(leader, range, Delete("a0"));
        world.RunUntil(() => world.StatusOf(other, range.Group).Last > last, TimeSpan.FromSeconds(1));
        leader.Kill();

        Assert.Equal((null, "1"), (world.Get("a0"), world.Get("a1")));
    }

    [Fact]
    public void A_full_follower_is_not_left_behind_after_a_slow_sync()
    {
        using var world = VirtualCluster.Started(5);
        var (leader, full) = FillFollower(world);
        var range = world.RangeOf("a");

        full.Workers.Stalled = "wal";
        for (var i = 0; i < 200; i++) world.Run(world.Propose(leader, range, Delete("a")));
        AssertPutIsRefused(world);
        full.Workers.Stalled = null;

        world.WaitUntilConverged(range.Group);
    }

    /// <summary>
    /// Marks a follower's memory as full, and then leaves the group idle for longer than the leader waits for a lagging
    /// follower.
    /// </summary>
    private static (VirtualNode Leader, VirtualNode Full) FillFollower(VirtualCluster world)
    {
        var leader = world.WaitForLeaderOf(world.RangeOf("a").Group);
        var follower = world.Nodes.First(node => node != leader);
        follower.Node.Memory.Level = MemoryLevel.Full;
        world.RunFor(TimeSpan.FromSeconds(2));
        return (leader, follower);
    }

    private static Command Delete(string key) => new() { Delete = new() { Key = ByteString.CopyFromUtf8(key) } };

    private static void AssertPutIsRefused(VirtualCluster world) =>
        Assert.Equal(NodeErrorReason.MemoryFull, Assert.Throws<NodeException>(() => world.Put("a", "2")).Error.Reason);
}
