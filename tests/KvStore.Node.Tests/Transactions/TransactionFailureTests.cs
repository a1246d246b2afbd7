using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using static KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.Transactions;

public class TransactionFailureTests
{
    private static readonly TimeSpan LocksFreeWithin = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Kills the leader of one group of a transaction: the first participant (position 0), the coordinator (1) or the
    /// last participant (2). Each round delays the kill by a few more worker iterations, until the transaction finishes
    /// before the kill.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void A_transaction_applies_exactly_once_at_whichever_step_a_leader_dies(int victimPosition)
    {
        const int turnsPerRound = 6;
        using var cluster = new TransactionCluster(10 + (ulong)victimPosition);
        var (world, victim) = (cluster.World, cluster.World.Nodes[victimPosition]);
        var session = world.OpenSession(cluster.GroupOf(cluster.B));
        var round = 0UL;
        for (var hadEnded = false; !hadEnded;)
        {
            var value = $"{++round}";
            var turns = 0UL;
            world.IterationEnded = (_, _) => turns++;
            var first = Submit(value);
            world.RunUntil(() => turns >= round * turnsPerRound, TransactionCluster.Enough);
            hadEnded = first.IsCompleted && cluster.Replicas.All(replica => replica.PreparedParts == 0);
            victim.Kill();

            world.RunFor(LocksFreeWithin);
            Assert.All(cluster.Replicas, replica => Assert.Equal(0, replica.PreparedParts));
            var seen = Assert.Single(cluster.Keys.Select(key => world.Get(key)).Distinct());
            if (first.IsCompletedSuccessfully) Assert.Equal(value, seen);
            world.Run(Submit(value))[0].Response();
            Assert.All(cluster.Keys, key => Assert.Equal(round, world.Run(cluster.Read(key)).Value!.Value.Version));

            victim.Start();
            world.WaitUntilReady();
            cluster.WaitUntilSettled();
            cluster.SpreadLeaders();
        }
        Assert.True(round > 10, $"only {round} steps were tried");

        Task<IReadOnlyList<CommandResult>> Submit(string value) => cluster.Submit(cluster.B,
            Of(Put(cluster.B, value), Put(cluster.A, value), Put(cluster.C, value)), session, sequence: round);
    }

    [Fact]
    public void The_waiters_of_a_dead_coordinator_do_not_hold_up_a_hot_key()
    {
        using var cluster = new TransactionCluster(20);
        var waiting = Enumerable.Range(0, 64).Select(i => cluster.PutAll($"{i}", cluster.B, cluster.A)).ToList();
        cluster.World.Run(waiting[3]);
        cluster.LeaderOf(cluster.B).Kill();
        var next = cluster.PutAll("next", cluster.A, cluster.C);
        cluster.World.RunUntil(() => next.IsCompleted, LocksFreeWithin);
        cluster.World.Run(next)[0].Response();
    }

    [Fact]
    public void A_node_that_stops_answers_the_transactions_that_it_coordinates()
    {
        using var cluster = new TransactionCluster(21);
        cluster.World.Run(cluster.Reserve(cluster.B));
        var waiting = cluster.PutAll("1", cluster.A, cluster.B);
        cluster.World.RunFor(TimeSpan.FromMilliseconds(20));
        var coordinator = cluster.LeaderOf(cluster.A);
        cluster.World.Run(coordinator.Node.StopAsync(TimeSpan.FromSeconds(5)));
        coordinator.Stopped();

        Assert.False(Assert.Throws<NodeException>(() => cluster.World.Run(waiting)).Error.OutcomeUnknown);
        cluster.WaitUntilSettled();
        Assert.Null(cluster.World.Get(cluster.A));
    }

    [Fact]
    public void A_recovery_names_a_part_whose_coordinator_has_lost_the_commit()
    {
        using var cluster = new TransactionCluster(22);
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        LoseEntriesOnLastNode(cluster, cluster.GroupOf(cluster.A));

        var torn = Assert.Single(Recover(cluster));
        Assert.Contains($"group {cluster.GroupOf(cluster.B)} has discarded its part, which starts at key '{cluster.B}'",
            torn, StringComparison.Ordinal);
        Assert.Equal((null, null), (cluster.World.Get(cluster.A), cluster.World.Get(cluster.B)));
    }

    [Fact]
    public void A_recovery_names_a_commit_whose_participant_has_lost_its_part()
    {
        using var cluster = new TransactionCluster(23);
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        LoseEntriesOnLastNode(cluster, cluster.GroupOf(cluster.B));

        var torn = Assert.Single(Recover(cluster));
        Assert.Contains($"'{cluster.A}', but group {cluster.GroupOf(cluster.B)} may have lost its part", torn,
            StringComparison.Ordinal);
        Assert.Equal(("torn", null), (cluster.World.Get(cluster.A), cluster.World.Get(cluster.B)));
    }

    [Fact]
    public void A_recovery_finishes_a_transaction_whose_records_have_survived()
    {
        using var cluster = new TransactionCluster(24);
        cluster.CommitWithoutFinish("whole");
        cluster.World.RunFor(TimeSpan.FromSeconds(1));

        Assert.DoesNotContain(Recover(cluster), line => line.Contains("discarded", StringComparison.Ordinal));
        Assert.Equal(("whole", "whole"), (cluster.World.Get(cluster.A), cluster.World.Get(cluster.B)));
    }

    /// <summary>
    /// Commits a transaction while all Raft messages of the given group to the last node are dropped.
    /// </summary>
    private static void LoseEntriesOnLastNode(TransactionCluster cluster, GroupId group)
    {
        var survivor = cluster.World.Nodes[2].Id;
        cluster.World.Network.Filter = (_, to, frame) =>
        {
            foreach (var lost in frame.Messages.Where(each => to == survivor && each.GroupId == group.Value).ToList())
                frame.Messages.Remove(lost);
            return true;
        };
        cluster.CommitWithoutFinish("torn");
        cluster.World.RunFor(TimeSpan.FromMilliseconds(150));
    }

    /// <summary>
    /// Recovers the cluster from the last node alone, and returns the transactions that the recovery reports.
    /// </summary>
    private static List<string> Recover(TransactionCluster cluster)
    {
        var (world, survivor) = (cluster.World, cluster.World.Nodes[2].Node);
        var lost = new QuorumRecovery([new(1), new(2)], UnixTimeMilliseconds: 1_800_000_000_000);
        foreach (var node in world.Nodes.Take(2)) node.Crash();
        cluster.DropNothing();
        world.RunUntil(() => cluster.Replicas.All(replica => replica.Leader == NodeId.None), TransactionCluster.Enough);
        foreach (var replica in survivor.Status().Replicas)
            Assert.Null(world.Run(survivor.TakeOverAsync(replica.Group, lost)));
        world.WaitUntilReady();
        world.RunUntil(() => cluster.Replicas.All(replica => replica.Reconciliation is null),
            TransactionCluster.Enough);
        Assert.All(cluster.Replicas, replica => Assert.Equal(0, replica.PreparedParts + replica.CommitRecords));

        world.Run(cluster.PutAll("after", cluster.A + 1, cluster.B + 1))[0].Response();
        return [.. cluster.Replicas.SelectMany(replica => replica.TornTransactions)];
    }
}
