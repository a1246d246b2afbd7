using KvStore.Node.Calls;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.Transactions;

public class CoordinatorTests
{
    [Fact]
    public void Any_group_can_coordinate_and_nothing_is_left_behind()
    {
        using var cluster = new TransactionCluster(1);
        foreach (var first in cluster.Keys)
        {
            cluster.World.Run(cluster.PutAll(first, [first, .. cluster.Keys.Except([first])]))[0].Response();
            Assert.All(cluster.Keys, key => Assert.Equal(first, cluster.World.Get(key)));
        }
        cluster.WaitUntilSettled();
        Assert.Equal(3, cluster.World.Nodes.Sum(node => node.Node.TransactionCounts.Commits));
    }

    [Fact]
    public void The_transactions_of_different_groups_run_on_different_workers()
    {
        using var cluster = new TransactionCluster(1, loops: 8);
        cluster.Lead(cluster.GroupOf(cluster.B), 0);
        var workers = new HashSet<string>();
        cluster.World.IterationEnded = (_, worker) => workers.Add(worker.Name);

        var all = cluster.Keys.Select(first => cluster.PutAll(first, [first, .. cluster.Keys.Except([first])]));

        Assert.All(all.ToList(), commit => cluster.World.Run(commit)[0].Response());
        Assert.Single(cluster.Keys.Select(key => cluster.World.Get(key)).Distinct());
        Assert.All(cluster.Keys, key => Assert.Contains($"calls-{cluster.GroupOf(key).Value % 8}", workers));
        cluster.WaitUntilSettled();
    }

    [Fact]
    public void A_commit_waits_for_no_timer()
    {
        using var cluster = new TransactionCluster(2);
        var (put, transfer) = (Time(() => cluster.World.Put(cluster.A, "1")),
            Time(() => cluster.World.Run(cluster.PutAll("1", cluster.B, cluster.A))));
        // A put takes one consensus round. A cross-range transaction takes two rounds plus one round trip between the
        // leaders, which is no longer than a round. It must therefore take less time than four puts.
        Assert.True(transfer < put * 4, $"a put took {put}, and a transaction {transfer}");

        TimeSpan Time(Action write)
        {
            var began = cluster.World.Clock.Now;
            for (var i = 0; i < 50; i++) write();
            return (cluster.World.Clock.Now - began) / 50;
        }
    }

    [Fact]
    public void Concurrent_transactions_share_log_entries()
    {
        using var cluster = new TransactionCluster(3);
        var before = LastIndex();
        var all = Enumerable.Range(0, 200).Select(i => cluster.PutAll("1", cluster.A + i, cluster.B + i)).ToList();
        Assert.All(cluster.World.Run(Task.WhenAll(all)), results => results[0].Response());
        cluster.WaitUntilSettled();
        Assert.InRange(LastIndex() - before, 2UL, 50UL);

        ulong LastIndex() => cluster.World.StatusOf(cluster.LeaderOf(cluster.B), cluster.GroupOf(cluster.B)).Last.Value;
    }

    [Fact]
    public void A_later_part_can_overrule_the_branch_of_an_earlier_one()
    {
        using var cluster = new TransactionCluster(4);
        var (a, c) = (cluster.A, cluster.C);
        cluster.World.Put(a, "old");
        var transaction = If(Exists(c), [Put(a, "then")], [Get(a), Put(a, "else"), Put(c, "else")]);
        var response = cluster.World.Run(cluster.Submit(c, transaction))[0].Response();
        Assert.False(response.Succeeded);
        Assert.Equal("old", response.Results[0].Get.Kvs[0].Value.ToStringUtf8());
        Assert.Equal(("else", "else"), (cluster.World.Get(a), cluster.World.Get(c)));
    }

    [Fact]
    public void A_part_can_attach_a_key_to_the_lease_of_a_third_group()
    {
        using var cluster = new TransactionCluster(5);
        var granted = new TaskCompletionSource<ulong>();
        var grant = new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = 2_000_000 } };
        cluster.World.Nodes[0].Node.Writes.Propose(cluster.GroupOf(cluster.C), grant, cluster.World.SoonEnough,
            CallRetry.WhenRefused, (_, result, _) => granted.SetResult((ulong)result.Number));
        var leased = Put(cluster.B, "1");
        leased.Put.Lease = cluster.World.Run(granted.Task);
        cluster.World.Run(cluster.Submit(cluster.A, Of(Put(cluster.A, "1"), leased)))[0].Response();
        Assert.Equal("1", cluster.World.Get(cluster.B));
        cluster.World.RunFor(TimeSpan.FromSeconds(5));
        Assert.Equal(("1", null), (cluster.World.Get(cluster.A), cluster.World.Get(cluster.B)));
    }

    [Fact]
    public void An_attempt_below_the_abort_floor_starts_again()
    {
        using var cluster = new TransactionCluster(6);
        var (a, b, c) = (cluster.A, cluster.B, cluster.C);
        // The older attempt waits for the reservation on key C. A later attempt leaves a prepared part in the group of
        // key B, so that group asks the coordinator for the outcome. The query raises the coordinator's abort floor
        // (the highest attempt id that can no longer commit) above the older attempt.
        cluster.World.Run(cluster.Reserve(c));
        var older = cluster.PutAll("older", a, c);
        cluster.World.RunFor(TimeSpan.FromMilliseconds(50));
        cluster.Drop(command => command.FinishPart is not null);
        cluster.World.Run(cluster.Submit(a + 1, Of(Delete(a + 1), Get(b))))[0].Response();

        cluster.World.RunFor(TimeSpan.FromMilliseconds(500));
        cluster.DropNothing();
        cluster.World.Run(older)[0].Response();
        Assert.Equal(1, cluster.LeaderOf(a).Node.TransactionCounts.Restarts);
        Assert.Equal(1UL, cluster.World.Run(cluster.Read(c)).Value!.Value.Version);
    }

    [Fact]
    public void A_full_disk_refuses_new_transactions_but_finishes_committed_ones()
    {
        using var cluster = new TransactionCluster(7);
        cluster.CommitWithoutFinish("committed");
        var full = cluster.World.Nodes[2];
        full.Disk.CapacityBytes = full.Disk.UsedBytes + (1 << 20) - 1;
        cluster.World.Put(cluster.C, "shows that the disk is full");
        cluster.World.RunFor(TimeSpan.FromSeconds(2));
        var refusal = Assert.Throws<NodeException>(
            () => cluster.World.Run(cluster.PutAll("refused", cluster.B + 1, cluster.A + 1))).Error;
        Assert.Equal((NodeErrorCode.ResourceExhausted, false), (refusal.Code, refusal.OutcomeUnknown));
        Assert.Contains("nearly full", refusal.Message, StringComparison.Ordinal);

        cluster.DropNothing();
        cluster.WaitUntilSettled();
        Assert.Equal("committed", cluster.World.Get(cluster.B));
    }

    [Fact]
    public void A_transaction_across_ranges_must_be_alone_in_its_batch_and_routed_by_its_first_key()
    {
        using var cluster = new TransactionCluster(8);
        var (a, b) = (cluster.A, cluster.B);
        var transaction = Of(Put(a, "1"), Put(b, "1"));
        var misrouted = Assert.Throws<NodeException>(() => cluster.World.Run(cluster.Submit(b, transaction))).Error;
        Assert.StartsWith("route: the first key", misrouted.Message, StringComparison.Ordinal);
        var mixed = cluster.World.Propose(
            cluster.LeaderOf(a), cluster.World.RangeOf(a), Command(transaction), TestBatch.Put(a, "2"));
        var refusal = Assert.Throws<NodeException>(() => cluster.World.Run(mixed)).Error;
        Assert.Contains("the only command of its batch", refusal.Message, StringComparison.Ordinal);
        Assert.Null(cluster.World.Get(a));
    }
}
