using System.Runtime.CompilerServices;
using KvStore.Node.Tests.HandOffs;
using KvStore.Raft;

namespace KvStore.Node.Tests.Cluster;

public sealed class FormerLeaderTests
{
    [Fact]
    public void A_former_leader_frees_the_ranges_that_have_left_its_group()
    {
        using var cluster = new MovingCluster(seed: 1);
        var group = cluster.RangeOf("b").Group;
        cluster.Lead(group, 0);
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        var ranges = RangesOf(cluster.World.Nodes[0].Node, group);

        cluster.Lead(group, 1);
        cluster.End(cluster.Begin("b"));
        cluster.AssertOneOwner();
        GC.Collect();

        Assert.False(ranges.IsAlive);
    }

    /// <summary>
    /// Returns a weak reference to the node's applied state of the group. The method must not be inlined, because that
    /// could leave a strong reference in the caller's frame.
    /// </summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference RangesOf(KvNode node, GroupId group) => new(node.Reads.Applied(group));
}
