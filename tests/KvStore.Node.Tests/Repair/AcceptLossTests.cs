using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Node.Repair;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.Repair.RottingCluster;

namespace KvStore.Node.Tests.Repair;

/// <summary>Tests the steps that remove a key whose record is corrupt on all replicas.</summary>
public sealed class AcceptLossTests
{
    private const string Lost = "apple";

    [Fact]
    public void A_late_deletion_spares_a_key_that_was_overwritten()
    {
        using var cluster = StartWithLostKey();
        var listed = Assert.Single(List(cluster).Versions);
        cluster.World.Put(Lost, "overwritten");

        Assert.Equal(0, Delete(cluster, listed).Count);
        Assert.Equal("overwritten", cluster.World.Get(Lost));
    }

    [Fact]
    public void A_repetition_after_the_deletion_discards_the_lost_version()
    {
        using var cluster = StartWithLostKey();
        Assert.Equal(1, Delete(cluster, Assert.Single(List(cluster).Versions)).Count);
        Assert.False(LostKeyOperations.IsCurrent(Assert.Single(List(cluster).Versions)));

        Assert.Equal(0, Accept(cluster).DeletedKeys);

        Assert.Empty(List(cluster).Versions);
        cluster.WaitUntilHealed();
    }

    [Fact]
    public void A_key_is_not_lost_once_the_node_with_its_copy_has_returned()
    {
        using var cluster = new RottingCluster(seed: 1);
        var (world, leader) = (cluster.World, cluster.Leader);
        var intact = world.Nodes.First(node => node != leader);
        intact.Kill();
        foreach (var node in world.Up) cluster.Corrupt(node, Lost);
        cluster.FailToRead(leader, Lost);
        world.RunFor(TimeSpan.FromSeconds(30));
        Assert.Single(List(cluster).UnconfirmedNodes);
        Assert.Throws<NodeException>(() => Accept(cluster));

        intact.Start();
        world.WaitUntilReady();

        Assert.Equal(0, Accept(cluster).DeletedKeys);
        cluster.WaitUntilHealed();
        cluster.AssertAllKeysAreReadable();
    }

    private static RottingCluster StartWithLostKey()
    {
        var cluster = new RottingCluster(seed: 1);
        foreach (var node in cluster.World.Nodes) cluster.Corrupt(node, Lost);
        foreach (var node in cluster.World.Nodes) cluster.FailToRead(node, Lost);
        return cluster;
    }

    private static LostRecordQuery QueryOf(RottingCluster cluster) => new() { GroupId = cluster.Group.Value };

    private static MonotonicTime DeadlineOf(RottingCluster cluster) => cluster.Leader.Clock.Now + Limit;

    private static LostRecordPage List(RottingCluster cluster) =>
        cluster.World.Run(cluster.Leader.Node.LostKeys.ListAsync(QueryOf(cluster), DeadlineOf(cluster))).Page;

    private static AcceptedLoss Accept(RottingCluster cluster) => cluster.World.Run(
        cluster.Leader.Node.LostKeys.AcceptAsync(QueryOf(cluster), UnconfirmedLoss.Refuse, DeadlineOf(cluster)));

    private static CommandResult Delete(RottingCluster cluster, LostKeyVersion listed)
    {
        var key = new KeyValue { Key = listed.Key, ModRevision = listed.Revision };
        var command = new GroupCommand { DeleteLostKeys = new() { Route = listed.Route, Keys = { key } } };
        return cluster.World.Run(CallTasks.AskAsync(completed => cluster.Leader.Node.Calls.Call(
            cluster.Group, command, DeadlineOf(cluster), CallRetry.UntilAnswered, completed)));
    }
}
