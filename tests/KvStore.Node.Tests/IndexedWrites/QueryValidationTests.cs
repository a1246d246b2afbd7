using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.IndexedWrites.Accounts;

namespace KvStore.Node.Tests.IndexedWrites;

/// <summary>A transaction has found an index empty, and a rival adds a record while it waits for a group.</summary>
public sealed class QueryValidationTests
{
    [Fact]
    public void A_query_in_the_group_of_the_coordinator_conflicts_with_a_rival()
    {
        using var cluster = Start();
        var transaction = Txn.If(Unchanged(cluster, cluster.Email),
            [Txn.Put("acct/1", User("ann")), Txn.Put("z", "1")], []);
        var waiting = SendAndHold(cluster, transaction, cluster.RangeOf("z").Group);

        Assert.True(cluster.Send(Txn.Command(Txn.Of(Txn.Put("acct/2", User("ann"))))).Succeeded);
        cluster.DropNothing();

        Assert.False(cluster.World.Run(waiting).Response().Succeeded);
        Assert.Equal("ann=2", cluster.AssertExact());
    }

    [Fact]
    public void Only_one_rival_commits_when_the_queried_index_is_dropped()
    {
        using var cluster = Start();
        var distant = cluster.RangeOf("z").Group;
        cluster.Move(cluster.Email, cluster.RangeOf("m").Group, from: []);
        cluster.Move(cluster.Tag, distant, from: []);
        var transaction = Txn.If(Unchanged(cluster, cluster.Email), [Txn.Put("acct/1", User("ann", "admin"))], []);
        var rival = Txn.If(Unchanged(cluster, cluster.Tag), [Txn.Put("acct/2", User("bob", "admin"))], []);
        var waiting = SendAndHold(cluster, transaction, distant);

        cluster.ChangeMap(new() { DropKeyspace = new() { KeyspaceId = cluster.Email.Value } });
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        var racing = cluster.SendAsync("acct/", Txn.Command(rival));
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        cluster.DropNothing();

        CommandResult[] results = [cluster.World.Run(waiting), cluster.World.Run(racing)];
        Assert.Single(results, result => result.Response().Succeeded);
        cluster.World.RunUntil(() => cluster.World.Map.FindIndex(cluster.Email) is null, MovingCluster.Enough);
        cluster.AssertExact();
    }

    [Fact]
    public void A_query_of_one_of_two_indexes_commits_without_a_rival()
    {
        using var cluster = Start();
        cluster.Move(cluster.Tag, cluster.RangeOf("z").Group, from: []);
        var transaction = Txn.If(Unchanged(cluster, cluster.Email), [Txn.Put("acct/1", User("ann", "admin"))], []);

        Assert.True(cluster.Send(Txn.Command(transaction)).Response().Succeeded);
        Assert.Equal("ann=1", cluster.AssertExact());
    }

    private static IndexedCluster Start()
    {
        var world = VirtualCluster.Started(seed: 1, nodes: 3, configure: options => options with { DataGroups = 4 });
        var cluster = new IndexedCluster(world, isApart: false);

        world.RunUntil(() => world.Map.Indexes.All(index => index.State == IndexState.Ready), MovingCluster.Enough);
        return cluster;
    }

    private static Compare Unchanged(IndexedCluster cluster, KeyspaceId index)
    {
        var range = cluster.World.Map.Resolve(index, default)!;
        var revision = cluster.Machine(range.Group).Owned.Find(range.Id)!.Store.Revision;
        return IndexConditions.Unchanged(cluster.World.Map.FindIndex(index)!, range.Keys, revision);
    }

    /// <summary>Sends the transaction, and loses the Prepares that its first attempt sends to one group.</summary>
    private static Task<CommandResult> SendAndHold(IndexedCluster cluster, Transaction transaction, GroupId distant)
    {
        foreach (var group in cluster.World.Map.Groups) cluster.Lead(group.Id, node: group.Id == distant ? 1 : 0);

        AttemptRecord? held = null;
        cluster.Drop(command => command.PreparePart is { } part && part.Attempt.Equals(held ??= part.Attempt));

        transaction.AcrossRanges = true;
        var waiting = cluster.SendAsync("acct/", Txn.Command(transaction));
        cluster.World.RunUntil(() => held is not null, MovingCluster.Enough);
        return waiting;
    }
}
