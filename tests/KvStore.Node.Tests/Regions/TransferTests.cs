using KvStore.Node.Tests.Cluster;
using KvStore.StateMachine.Placement;
using Xunit.Abstractions;
using static KvStore.Node.Tests.HandOffs.MovingCluster;
using static KvStore.Node.Tests.Regions.DistantCluster;

namespace KvStore.Node.Tests.Regions;

/// <summary>
/// Tests that range moves and replica copies use the bandwidth of a high-latency link without overloading it, and that
/// they survive faults of the link.
/// </summary>
public sealed class TransferTests(ITestOutputHelper output)
{
    private const long LinkRate = 32 << 20;
    private const int ValueBytes = 64 << 10, ChunkBytes = 256 << 10;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [Trait("Category", "Long")]
    public void A_range_move_fills_the_link(int targetLeader)
    {
        // The window of a move grows for longer than that of a replica copy.
        const long Bytes = 40 << 20;
        using var cluster = Filled(Bytes);
        cluster.Lead(cluster.OtherGroup("a"), targetLeader);
        var handOff = cluster.Begin("a");

        AssertFillsLink(cluster, Bytes, () => Copied(cluster, handOff));

        Assert.Equal(HandOffPhase.Committed, cluster.End(handOff));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_replica_copy_fills_the_link_with_two_round_trips_in_flight()
    {
        const long Bytes = 24 << 20;
        using var cluster = Filled(Bytes);
        var (sent, acknowledged, inFlightMax) = (0L, 0L, 0L);
        cluster.World.Network.Sent = (_, _, frame) =>
            inFlightMax = Math.Max(inFlightMax, (sent += frame.Chunks.Count) - acknowledged);
        cluster.World.Network.Arrived = frame => acknowledged += frame.Acknowledgements.Count;
        var isCopied = Reseed(cluster, Bytes);

        AssertFillsLink(cluster, Bytes, () => acknowledged * ChunkBytes);

        cluster.World.RunUntil(isCopied, Enough);
        Assert.InRange(inFlightMax * ChunkBytes, 0, 2.5 * LinkRate * ToFar.TotalSeconds);
    }

    [Fact]
    public void A_stalled_follower_is_sent_only_a_few_chunks_again()
    {
        const long Bytes = 12 << 20;
        using var cluster = Filled(Bytes);
        var (world, sent) = (cluster.World, 0);
        world.Network.Sent = (_, _, frame) => sent += frame.Chunks.Count;
        var isCopied = Reseed(cluster, Bytes);
        world.RunUntil(() => sent > 24, Enough);
        world.Network.Filter = (_, _, frame) => frame.Chunks.Count == 0;
        world.RunFor(2 * ToFar);
        var before = sent;

        world.RunUntil(() => sent > before, Enough);
        world.RunFor(ToFar);

        Assert.Equal(4, sent - before);
        world.Network.Filter = null;
        world.RunUntil(isCopied, Enough);
        world.WaitUntilConverged(cluster.GroupOf("a"));
    }

    [Fact]
    public void A_chunk_with_a_large_record_gets_more_time_before_it_is_sent_again()
    {
        Assert.True(TimeUntilSentAgain(valueBytes: 1_500_000) > TimeUntilSentAgain(valueBytes: 1) + 2 * ToFar);

        static TimeSpan TimeUntilSentAgain(int valueBytes)
        {
            using var cluster = new DistantCluster();
            var (world, sent) = (cluster.World, 0);
            world.Run(cluster.PutAsync("a", new string('v', valueBytes)));
            world.Network.Sent = (_, _, frame) => sent += frame.Chunks.Count(chunk => chunk.Number == 0);
            world.Network.Filter = (_, _, frame) => frame.Chunks.Count == 0;
            Reseed(cluster, valueBytes);
            world.RunUntil(() => sent == 2, Enough);
            var began = world.Clock.Now;
            world.RunUntil(() => sent == 3, Enough);
            return world.Clock.Now - began;
        }
    }

    [Fact]
    public void A_range_move_survives_lost_repeated_and_overtaken_chunks_and_new_leaders()
    {
        const long Bytes = 8 << 20;
        using var cluster = Filled(Bytes);
        var (world, source, target) = (cluster.World, cluster.GroupOf("a"), cluster.OtherGroup("a"));
        cluster.Lead(target, 1);
        var handOff = cluster.Begin("a");
        world.RunUntil(() => Copied(cluster, handOff) > Bytes / 8, Enough);
        cluster.Lead(target, 2);
        world.Network.Weather =
            new NetworkWeather(LostOfThousand: 30, RepeatedOfThousand: 100, ReorderedOfThousand: 200, 0, 30);
        world.RunUntil(() => Copied(cluster, handOff) > Bytes * 3 / 4, Enough);
        cluster.Lead(source, 1);

        Assert.Equal(HandOffPhase.Committed, cluster.End(handOff));

        world.Network.Weather = NetworkWeather.Fine;
        cluster.AssertOneOwner();
        for (var i = 0; i < Bytes / ValueBytes; i++) Assert.Equal(ValueOf(i), world.Get($"a{i}"));
    }

    private static string ValueOf(int key) => new((char)('a' + key % 26), ValueBytes);

    private static DistantCluster Filled(long bytes)
    {
        var cluster = new DistantCluster(bytesPerSecond: LinkRate);
        foreach (var keys in Enumerable.Range(0, (int)(bytes / ValueBytes)).Chunk(32))
            cluster.World.Run(Task.WhenAll(keys.Select(key => cluster.PutAsync($"a{key}", ValueOf(key)))));
        cluster.World.WaitUntilConverged(cluster.GroupOf("a"));
        return cluster;
    }

    private static long Copied(DistantCluster cluster, HandOff handOff) =>
        cluster.Leader.Node.HandOffs.ProgressOf(handOff.Id)?.BytesCopied ?? 0;

    /// <summary>
    /// Starts to rebuild the replica on the most distant node. Returns a function that reports whether the new replica
    /// has received all keys.
    /// </summary>
    private static Func<bool> Reseed(DistantCluster cluster, long bytes)
    {
        var group = cluster.GroupOf("a");
        var old = cluster.World.Map.Find(group)!.Replicas.Single(replica => replica.Node == cluster.Far.Id).Id;
        MemberTests.Change(cluster.World,
            new() { ReseedReplica = new() { GroupId = group.Value, ReplicaId = old.Value } });
        return () => cluster.Far.Node.Status().Replicas.Any(
            replica => replica.Group == group && replica.Replica != old && replica.Keys == bytes / ValueBytes);
    }

    /// <summary>
    /// Asserts that a transfer uses at least 75% of the link's bandwidth. Only the second half of the transfer is
    /// measured, because the flow-control window is still growing during the first half.
    /// </summary>
    private void AssertFillsLink(DistantCluster cluster, long bytes, Func<long> transferred)
    {
        cluster.World.RunUntil(() => transferred() >= bytes / 2, Enough);
        var (began, before) = (cluster.World.Clock.Now, transferred());
        cluster.World.RunUntil(() => transferred() >= bytes, Enough);
        var share = (transferred() - before) / (cluster.World.Clock.Now - began).TotalSeconds / LinkRate;
        output.WriteLine($"The transfer used {share:P0} of the link.");
        Assert.InRange(share, 0.75, double.MaxValue);
    }
}
