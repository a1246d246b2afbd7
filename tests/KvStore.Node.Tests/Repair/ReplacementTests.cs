using KvStore.Node.Tests.Cluster;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.Repair.RottingCluster;

namespace KvStore.Node.Tests.Repair;

/// <summary>Tests the replacement of corrupt replicas whose stores cannot mend single records.</summary>
public sealed class ReplacementTests : IDisposable
{
    private readonly RottingCluster _cluster = new(seed: 1, wrap: (_, store) => new UnmendableStore(store));

    private VirtualCluster World => _cluster.World;

    public void Dispose() => _cluster.Dispose();

    /// <param name="aware">The number of replicas that know of their corruption.</param>
    [Theory, InlineData(1), InlineData(3)]
    public void No_replica_is_deleted_while_each_has_another_corrupt_record(int aware)
    {
        var before = _cluster.Replicas;
        foreach (var (node, key) in World.Nodes.Zip(Keys)) _cluster.Corrupt(node, key);

        foreach (var (node, key) in World.Nodes.Zip(Keys).Take(aware)) _cluster.FailToRead(node, key);
        World.RunFor(TimeSpan.FromSeconds(20));

        Assert.Equal(before, _cluster.Replicas);
        var term = _cluster.Leader.Node.TermOf(_cluster.Group);
        World.RunFor(TimeSpan.FromSeconds(12));
        World.Put("avocado", "new");
        Assert.Equal(term, _cluster.Leader.Node.TermOf(_cluster.Group));
    }

    [Fact]
    public void Two_corrupt_replicas_are_replaced_from_the_third()
    {
        var leader = _cluster.Leader;
        var follower = World.Nodes.First(node => node != leader);
        _cluster.Corrupt(leader, Keys[0]);
        _cluster.Corrupt(follower, Keys[1]);

        _cluster.FailToRead(follower, Keys[1]);
        _cluster.WaitUntilHealed();

        _cluster.AssertAllKeysAreReadable();
    }

    [Fact]
    public void A_responsive_replica_is_not_deleted_while_it_has_the_only_intact_copy()
    {
        var leader = _cluster.Leader;
        var intact = World.Nodes.First(node => node != leader);
        var old = World.StatusOf(intact, _cluster.Group).Replica;
        foreach (var node in World.Nodes.Where(node => node != intact)) _cluster.Corrupt(node, Keys[0]);

        MemberTests.Change(World, new ChangeClusterMap
        {
            ReseedReplica = new() { GroupId = _cluster.Group.Value, ReplicaId = old.Value },
        });
        World.RunFor(TimeSpan.FromSeconds(10));

        Assert.Contains(old, _cluster.Replicas);
        Assert.Equal(ValueOf(Keys[0]), World.Get(Keys[0], ReadConsistency.Stale, intact));
    }
}
