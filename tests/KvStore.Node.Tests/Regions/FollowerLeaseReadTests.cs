using KvStore.Raft;
using static KvStore.Node.Tests.Regions.DistantCluster;

namespace KvStore.Node.Tests.Regions;

/// <summary>
/// Tests the cases in which a leader must confirm a follower's read with a quorum instead of relying on its leader
/// lease.
/// </summary>
public sealed class FollowerLeaseReadTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_quorum_is_asked_if_either_node_has_lease_reads_off(ulong node)
    {
        using var cluster =
            new DistantCluster(configure: options => options with { LeaseReads = options.Id.Value != node });

        Assert.InRange(Time(cluster, ReadConsistency.Follower, cluster.Far), ToFar + ToQuorum, 2 * ToFar);
    }

    [Fact]
    public void Reads_that_ask_for_a_quorum_never_use_the_lease()
    {
        using var cluster = new DistantCluster(VirtualCluster.WithLeaseReads);
        _ = cluster.GetAsync("a", ReadConsistency.Follower, cluster.Far);

        Assert.InRange(Time(cluster, ReadConsistency.FollowerQuorum, cluster.Far), ToFar + ToQuorum, 2 * ToFar);
        Assert.InRange(Time(cluster, ReadConsistency.FollowerQuorum, cluster.Leader), ToQuorum, ToFar);
        Assert.InRange(Time(cluster, ReadConsistency.Quorum, cluster.Leader), ToQuorum, ToFar);
    }

    [Fact]
    public void A_leader_whose_lease_has_expired_gives_no_read_index()
    {
        using var cluster = new DistantCluster(VirtualCluster.WithLeaseReads);
        var world = cluster.World;
        world.Network.Filter = (_, _, frame) =>
        {
            foreach (var message in frame.Messages.ToList())
                if (message.Kind == (uint)MessageKind.HeartbeatResponse) frame.Messages.Remove(message);
            return true;
        };
        world.RunFor(world.OptionsOf(cluster.Leader.Id).ElectionTimeoutMin);

        var read = cluster.GetAsync("a", ReadConsistency.Follower, cluster.Far);
        world.RunFor(2 * ToFar);

        Assert.True(cluster.Leader.Node.Leads(cluster.GroupOf("a")));
        Assert.False(read.IsCompleted);
        world.Network.Filter = null;
        world.Run(read);
    }

    [Fact]
    public void A_read_does_not_take_the_index_of_a_round_that_began_before_it()
    {
        using var cluster = new DistantCluster(VirtualCluster.WithLeaseReads);
        var world = cluster.World;
        world.Network.Slow(cluster.Leader.Id, cluster.Far.Id, 2 * ToQuorum);
        var earlier = cluster.GetAsync("a", ReadConsistency.Follower, cluster.Far);
        world.Run(cluster.PutAsync("a"));

        var later = cluster.GetAsync("a", ReadConsistency.Follower, cluster.Far);

        Assert.False(earlier.IsCompleted);
        Assert.NotNull(world.Run(later).Value);
    }

    private static TimeSpan Time(DistantCluster cluster, ReadConsistency consistency, VirtualNode at) =>
        cluster.World.Run(cluster.TimeAsync(() => cluster.GetAsync("a", consistency, at)));
}
