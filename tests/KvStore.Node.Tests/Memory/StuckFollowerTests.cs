using KvStore.Node.Memory;

namespace KvStore.Node.Tests.Memory;

/// <summary>No deletion reaches a follower that lacks the memory to catch up, so its shortage may never end.</summary>
public sealed class StuckFollowerTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void It_does_not_block_writes(bool needsSnapshot)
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
    }
}
