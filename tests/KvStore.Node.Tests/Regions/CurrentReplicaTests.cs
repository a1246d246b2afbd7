using static KvStore.Node.Tests.HandOffs.MovingCluster;

namespace KvStore.Node.Tests.Regions;

/// <summary>A node offers a replica for reads only while that replica is up to date.</summary>
public sealed class CurrentReplicaTests : IDisposable
{
    private readonly DistantCluster _cluster =
        new(options => options with { RecoveryPointInterval = TimeSpan.FromSeconds(2) });

    private VirtualCluster World => _cluster.World;

    private bool IsCurrent =>
        _cluster.Far.Node.CurrentGroups(_cluster.Far.Clock.Now).Contains(_cluster.GroupOf("a"));

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void An_idle_replica_is_current_until_it_is_cut_off()
    {
        for (var i = 0; i < 100; i++)
        {
            World.RunFor(TimeSpan.FromMilliseconds(50));
            Assert.True(IsCurrent);
        }

        World.Network.Isolate(_cluster.Far.Id, World.Nodes.Select(node => node.Id));
        World.RunFor(TimeSpan.FromSeconds(3.1));

        Assert.False(IsCurrent);
    }

    [Fact]
    public void A_restarted_replica_is_current_only_once_it_has_caught_up()
    {
        _cluster.Far.Crash();
        World.Run(_cluster.PutAsync("a", "missed"));
        _cluster.Far.Start();
        Assert.False(IsCurrent);

        World.RunUntil(() => IsCurrent, Enough);

        Assert.Equal("missed", World.Get("a", ReadConsistency.Stale, _cluster.Far));
    }
}
