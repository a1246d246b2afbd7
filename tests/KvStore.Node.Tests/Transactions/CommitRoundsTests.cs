using KvStore.Node.Tests.IndexedWrites;
using KvStore.Node.Tests.Regions;
using KvStore.Node.Tests.StateMachine;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Transactions;

/// <summary>
/// Counts consensus rounds in virtual time. One node leads all groups over long links, so each round takes one round
/// trip, and nothing else takes noticeable time.
/// </summary>
public sealed class CommitRoundsTests
{
    private static readonly string[] KeysOfFourGroups = ["a", "h", "p", "z"];

    [Fact]
    public void A_commit_takes_two_rounds_in_any_number_of_groups_and_a_lease_read_takes_none()
    {
        using var cluster = new DistantCluster(options => options with { DataGroups = 4, LeaseReads = true });
        Assert.Equal(4, KeysOfFourGroups.DistinctBy(cluster.GroupOf).Count());

        Assert.Equal(2, RoundsOf(cluster, "a", Across(Txn.Of(Txn.Put("a", "1"), Txn.Put("z", "1")))));
        Assert.Equal(2, RoundsOf(cluster, "a", Across(Txn.Of([.. KeysOfFourGroups.Select(key => Txn.Put(key, ""))]))));
        var otherwise = Txn.If(Txn.Exists("a"), [Txn.Put("h", "then")], [Txn.Put("p", "else")]);
        otherwise.Compares.Add(Txn.Exists("z", false));
        Assert.Equal(2, RoundsOf(cluster, "a", Across(otherwise)));
        Assert.Equal("else", cluster.World.Get("p"));
        Assert.Equal(0, RoundsOf(cluster, "a", Across(Txn.Of([.. KeysOfFourGroups.Select(key => Txn.Get(key))]))));
        Assert.Equal(0, RoundsOf(cluster, "a", Txn.Command(Txn.Of(Txn.Get("a")))));
    }

    [Fact]
    public void Without_lease_reads_a_read_only_transaction_asks_a_quorum_but_writes_no_entry()
    {
        using var cluster = new DistantCluster();

        Assert.Equal(1, RoundsOf(cluster, "a", Txn.Command(Txn.Of(Txn.Get("a")))));
        Assert.Equal(1, cluster.Leader.Node.TransactionCounts.CompletedWith(CommitProtocol.Read));
    }

    [Fact]
    public void An_indexed_write_takes_two_rounds_if_it_changes_entries_and_otherwise_one()
    {
        using var distant = new DistantCluster(options => options with { DataGroups = 4 });
        var cluster = new IndexedCluster(distant.World, isApart: true);
        const string key = "acct/1";

        Assert.Equal(2, Rounds(GroupHarness.Put(key, Accounts.User("zoe", "a"))));
        Assert.Equal(2, Rounds(Txn.Command(Txn.Of(Txn.Put(key, Accounts.User("ann", "b"))))));
        Assert.Equal(2, Rounds(Txn.Command(Txn.Of(Accounts.Merge(key, """{"email":"pat"}""")))));
        Assert.Equal(2,
            RoundsOf(distant, "z", Across(Txn.Of(Txn.Put("z", ""), Txn.Put("acct/2", Accounts.User("sam", "c"))))));
        Assert.Equal(1, Rounds(GroupHarness.Put(key, Accounts.User("PAT", "b"))));
        Assert.Equal(1, Rounds(Txn.Command(Txn.Of(Accounts.Merge(key, """{"age":1}""")))));

        Assert.Equal(4, distant.Leader.Node.TransactionCounts.Commits);
        Assert.Equal("pat=1 sam=2", cluster.AssertExact());

        int Rounds(Command command) => RoundsOf(distant, key, command);
    }

    [Fact]
    public void A_lock_conflict_falls_back_to_the_ordered_protocol_and_leaves_no_lock_behind()
    {
        using var cluster = new TransactionCluster(1);
        var reservation = cluster.World.Run(cluster.Reserve(cluster.B));
        var commit = cluster.PutAll("1", cluster.A, cluster.B, cluster.C);
        cluster.World.RunFor(TimeSpan.FromMilliseconds(100));
        Assert.Null(cluster.ReplicaOf(cluster.C).Machine!.Parts.Open);

        cluster.World.Nodes[0].Node.KeyLocks.Release(reservation);

        cluster.World.Run(commit)[0].Response();
        Assert.Equal(1, cluster.LeaderOf(cluster.A).Node.TransactionCounts.CompletedWith(CommitProtocol.Ordered));
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_read_only_transaction_sees_a_commit_that_has_not_been_finished(bool spansGroups)
    {
        using var cluster = new TransactionCluster(2);
        cluster.CommitWithoutFinish("1");
        var read = cluster.Submit(cluster.B, Txn.Of(Txn.Get(cluster.B), Txn.Get(spansGroups ? cluster.A : cluster.B)));
        cluster.World.RunFor(TimeSpan.FromMilliseconds(50));

        cluster.DropNothing();

        Assert.All(cluster.World.Run(read)[0].Response().Results, result => Assert.Single(result.Get.Kvs));
    }

    private static Command Across(Transaction transaction) => Txn.Command(new(transaction) { AcrossRanges = true });

    private static int RoundsOf(DistantCluster cluster, string firstKey, Command command)
    {
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        var began = cluster.World.Clock.Now;
        var results = cluster.World.Run(cluster.World.Propose(cluster.Leader, cluster.RangeOf(firstKey), command));
        Assert.Equal(CommandStatus.Ok, results[0].Status);
        return (int)((cluster.World.Clock.Now - began) / DistantCluster.ToQuorum);
    }
}
