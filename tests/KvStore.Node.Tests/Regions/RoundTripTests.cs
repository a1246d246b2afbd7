using KvStore.StateMachine;
using static KvStore.Node.Tests.Regions.DistantCluster;

namespace KvStore.Node.Tests.Regions;

/// <summary>Tests how nodes measure round-trip times, and the limits that are derived from them.</summary>
public sealed class RoundTripTests
{
    private static readonly TimeSpan LocalMax = TimeSpan.FromMilliseconds(3);

    [Fact]
    public void A_pause_does_not_count_as_distance_and_a_lost_node_is_forgotten()
    {
        using var cluster = new DistantCluster();
        var roundTrips = cluster.Leader.Node.RoundTrips;

        cluster.Far.Freeze(TimeSpan.FromSeconds(5));
        cluster.World.RunFor(TimeSpan.FromSeconds(7));
        Assert.Collection(roundTrips.Peers,
            near => Assert.InRange(near.Smoothed, ToQuorum, ToQuorum + LocalMax),
            far => Assert.InRange(far.Smoothed, ToFar, ToFar + LocalMax));

        cluster.Far.Kill();
        cluster.World.RunFor(TimeSpan.FromSeconds(12));
        Assert.Equal(cluster.World.Nodes[1].Id, Assert.Single(roundTrips.Peers).Node);
    }

    [Fact]
    public void The_locks_of_a_snapshot_last_four_round_trips_per_group()
    {
        using var cluster = new DistantCluster();
        var lifetimes = new HashSet<ulong>();
        cluster.World.Network.Sent = (_, _, frame) => lifetimes.UnionWith(
            frame.Calls.Select(call => call.Command?.PreparePart?.LifetimeUs).OfType<ulong>());

        var revisions = cluster.World.Run(cluster.Far.Node.KeyLocks.ReadRevisionsAsync(KeyspaceId.Default,
            [new KeySpan("a"u8.ToArray()), new KeySpan("h"u8.ToArray())], cluster.World.SoonEnough));

        Assert.NotNull(revisions);
        Assert.InRange(TimeSpan.FromMicroseconds((long)Assert.Single(lifetimes)), 8 * ToFar, 8 * (ToFar + LocalMax));
    }

    [Theory]
    [InlineData(80, 0)]
    [InlineData(120, 3)]
    public void Each_node_warns_once_of_an_election_timeout_below_five_round_trips(int milliseconds, int warnings)
    {
        using var log = new StringWriter();
        using var cluster = new VirtualCluster(seed: 1, trace: log);
        cluster.Network.Regions = new RegionLayout(["eu", "us", "ap"], TimeSpan.FromMilliseconds(milliseconds));
        foreach (var node in cluster.Nodes) node.Start();

        cluster.RunFor(TimeSpan.FromSeconds(25));

        Assert.Equal(warnings, log.ToString().AsSpan().Count("Set ElectionTimeoutMinMilliseconds to at least 60"));
    }

    [Fact]
    public void Jitter_causes_no_election()
    {
        using var cluster = new DistantCluster();
        var world = cluster.World;
        world.Network.Regions = new RegionLayout(["eu", "us", "ap"], ToFar) { Jitter = TimeSpan.FromMilliseconds(20) };
        var terms = cluster.Leader.Node.Status().Replicas.Select(replica => replica.Term).ToList();

        world.RunFor(TimeSpan.FromMinutes(2));

        Assert.Equal(terms, cluster.Leader.Node.Status().Replicas.Select(replica => replica.Term));
    }
}
