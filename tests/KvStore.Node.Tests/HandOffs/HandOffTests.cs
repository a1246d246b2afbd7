using System.Text;
using Google.Protobuf;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Tests.Transactions;
using KvStore.Node.Tests.Watches;
using KvStore.Node.Watches;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using Txn = KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.HandOffs;

/// <summary>What the callers of a range see while it is split, moved or merged.</summary>
public sealed class HandOffTests
{
    [Fact]
    public void A_range_is_split_moved_back_and_merged_with_all_its_keys()
    {
        using var cluster = new MovingCluster(seed: 1);
        var (world, home) = (cluster.World, cluster.World.RangeOf("a").Group);
        foreach (var key in "abcd") world.Put($"{key}/1", $"{key}");

        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.Begin("a", "c/")));
        Assert.NotEqual(home, world.RangeOf("c/1").Group);
        world.Put("d/1", "moved");
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.Begin("c/1", target: home)));
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.BeginMerge("a", "c/1")));

        Assert.Equal(world.RangeOf("a").Id, world.RangeOf("d/1").Id);
        Assert.Equal(["a", "b", "c", "moved"], "abcd".Select(key => world.Get($"{key}/1")));
        cluster.AssertOneOwner();
    }

    [Fact]
    public void No_step_of_the_pause_waits_for_a_timer()
    {
        using var cluster = new MovingCluster(seed: 2);
        cluster.World.Put("a", "1");
        for (var i = 0; i < 4; i++) cluster.End(cluster.Begin("a"));

        var pauses = cluster.World.Up.Select(node => node.Node.HandOffs.Counts.Pauses).ToList();
        Assert.Equal(4, pauses.Sum(each => each.Read().Sum()));
        Assert.InRange(pauses.Sum(each => each.Sum.TotalMilliseconds) / 4, 0, 50);
    }

    [Fact]
    public void Callers_of_a_closed_range_wait_and_then_learn_its_successor()
    {
        using var cluster = new MovingCluster(seed: 3);
        var (world, old) = (cluster.World, cluster.World.RangeOf("a"));
        world.Put("a", "1");
        var handOff = cluster.BeginAndClose("a", "c/");

        Task[] calls =
        [
            world.Propose(world.Nodes[0], old, VirtualBatch.Put("a", "2")),
            cluster.Read(old, "a", ReadConsistency.Linearizable), cluster.Read(old, "a", ReadConsistency.Bounded),
        ];
        var early = world.Propose(world.Nodes[1], handOff.Moved, VirtualBatch.Put("d", "early"));
        world.RunFor(TimeSpan.FromMilliseconds(200));
        Assert.DoesNotContain(calls.Append(early), call => call.IsCompleted);
        Assert.Equal("1", TransactionCluster.TextOf(world.Run(cluster.Read(old, "a", ReadConsistency.Stale))));
        cluster.DropNothing();

        foreach (var call in calls)
        {
            var error = Assert.Throws<NodeException>(() => world.Run(call)).Error;
            Assert.Equal((NodeErrorCode.EpochNotMatch, "default"), (error.Code, error.Keyspace));
            Assert.False(error.OutcomeUnknown);
            Assert.Equal(old.Epoch + 1, error.Range!.Epoch);
        }
        Assert.Equal(CommandStatus.Ok, world.Run(early)[0].Status);
    }

    [Fact]
    public void A_target_that_stops_answering_aborts_the_hand_off_and_the_range_serves_again()
    {
        using var cluster = new MovingCluster(seed: 4);
        var (world, old) = (cluster.World, cluster.World.RangeOf("a"));
        var handOff = cluster.BeginAndClose("a");
        cluster.Drop(step => step.HandOffStep is not null);
        world.RunFor(TimeSpan.FromSeconds(1));

        var write = world.Propose(world.Nodes[0], old, VirtualBatch.Put("a", "waited"));
        Assert.Equal(CommandStatus.Ok, world.Run(write)[0].Status);
        cluster.DropNothing();
        Assert.Equal(HandOffPhase.Aborted, cluster.End(handOff));
        Assert.Equal("waited", world.Get("a"));
        cluster.AssertOneOwner();
    }

    [Fact]
    public void A_watch_ends_after_its_last_event_and_resumes_in_the_target()
    {
        using var cluster = new MovingCluster(seed: 5);
        var world = cluster.World;
        var before = Watch(world, from: null);
        world.Put("a", "1");
        cluster.End(cluster.Begin("a"));
        world.Put("a", "2");
        world.RunUntil(() => before.Take(100) >= 0 && before.End is not null, MovingCluster.Enough);

        Assert.Equal(NodeErrorCode.EpochNotMatch, before.End!.Code);
        Assert.Equal(world.RangeOf("a").Group, before.End.Range!.Group);
        var after = Watch(world, from: before.Position + 1);
        world.RunUntil(() => after.Take(100) >= 0 && after.Told.Count > 0, MovingCluster.Enough);
        Assert.Equal(["1", "2"], before.Told.Concat(after.Told).Select(write => write.Value));
    }

    [Fact]
    public void A_transaction_and_a_snapshot_that_meet_a_closed_range_are_planned_again()
    {
        using var cluster = new MovingCluster(seed: 6);
        var world = cluster.World;
        var first = "gnt".Select(key => $"{key}").First(key => world.RangeOf(key).Group != world.RangeOf("a").Group);
        cluster.BeginAndClose("a", "c/");
        var transaction = Txn.Of(Txn.Put(first, "x"), Txn.Put("a", "x"), Txn.Put("d", "x"));
        transaction.AcrossRanges = true;

        var range = world.RangeOf(first);
        var commit = world.Propose(world.WaitForLeaderOf(range.Group), range, Txn.Command(transaction));
        var snapshot = world.Nodes[2].Node.Snapshots
            .TakeAsync(new SnapshotScope([KeyspaceId.Default], []), world.SoonEnough);
        world.RunFor(TimeSpan.FromMilliseconds(200));
        cluster.DropNothing();

        Assert.Equal(CommandStatus.Ok, world.Run(commit)[0].Status);
        Assert.Equal(5, world.Run(snapshot).Count);
        Assert.Equal(("x", "x"), (world.Get("a"), world.Get("d")));
    }

    [Fact]
    public void A_parked_transaction_that_a_move_spreads_over_two_groups_does_not_wait_for_itself()
    {
        using var cluster = new MovingCluster(seed: 11);
        var (world, home) = (cluster.World, cluster.World.RangeOf("a"));
        var other = "gnt".Select(key => $"{key}").First(key => world.RangeOf(key).Group != home.Group);
        cluster.End(cluster.Begin(other, target: home.Group));
        var leader = world.WaitForLeaderOf(home.Group);
        var reservation = world.Run(leader.Node.KeyLocks.ReserveAsync(
            KeyspaceId.Default, [new("a"u8.ToArray())], world.SoonEnough));
        var transaction = Txn.Of(Txn.Put("a", "x"), Txn.Put(other, "x"));
        transaction.AcrossRanges = true;

        var commit = world.Propose(leader, home, Txn.Command(transaction));
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.Begin(other)));
        Assert.False(commit.IsCompleted);
        leader.Node.KeyLocks.Release(reservation);
        world.RunUntil(() => commit.IsCompleted, TimeSpan.FromMilliseconds(500));

        Assert.Equal(CommandStatus.Ok, world.Run(commit)[0].Status);
        Assert.Equal(("x", "x"), (world.Get("a"), world.Get(other)));
    }

    [Fact]
    public void An_unchanged_since_interval_that_a_split_has_cut_is_a_conflict()
    {
        using var cluster = new MovingCluster(seed: 7);
        var world = cluster.World;
        var read = world.Put("d", "1").Revision;
        cluster.End(cluster.Begin("a", "c/"));
        world.Put("d", "2");
        var unchanged = Txn.Over(new Compare { Key = ByteString.CopyFromUtf8("a"), UnchangedSince = read.Value }, "f");
        var transaction = Txn.If(unchanged, [Txn.Put("a", "wrong")], []);
        transaction.AcrossRanges = true;

        var result = world.Run(cluster.SendAsync("a", Txn.Command(transaction)));
        Assert.Equal((CommandStatus.Ok, false), (result.Status, result.Flag));
    }

    [Fact]
    public void Close_waits_for_key_locks()
    {
        using var cluster = new MovingCluster(seed: 8);
        var world = cluster.World;
        world.Run(world.Nodes[0].Node.KeyLocks.ReserveAsync(
            KeyspaceId.Default, [new("a"u8.ToArray())], world.SoonEnough));
        var handOff = cluster.Begin("a");
        world.RunFor(TimeSpan.FromMilliseconds(500));

        Assert.Equal(HandOffPhase.Copying, world.Map.FindHandOff(handOff.Id)!.Phase);
        Assert.Equal(CommandStatus.Ok, world.Put("b", "meanwhile").Status);
        Assert.Equal(HandOffPhase.Committed, cluster.End(handOff));
        Assert.Equal("meanwhile", world.Get("b"));
    }

    [Fact]
    public void A_copy_obeys_the_rate_limit_and_slows_writers_that_outrun_it()
    {
        using var cluster = new MovingCluster(seed: 9, copyBytesPerSecond: 1 << 20);
        var (world, value) = (cluster.World, new string('v', 32 << 10));
        for (var i = 0; i < 32; i++) world.Put($"a{i}", value);
        var (began, handOff) = (world.Clock.Now, cluster.Begin("a"));
        var writes = 0;
        for (; world.Map.FindHandOff(handOff.Id)!.Phase == HandOffPhase.Copying; writes++)
        {
            world.Run(cluster.SendAsync("a", VirtualBatch.Put("a", value)));
            world.RunFor(TimeSpan.FromMilliseconds(25));
        }

        Assert.Equal(HandOffPhase.Committed, cluster.End(handOff));
        var (seconds, copied) =
            ((world.Clock.Now - began).TotalSeconds, world.Up.Sum(node => node.Node.HandOffs.Counts.BytesCopied));
        Assert.InRange(copied, 1 << 20, (long)((seconds + 1) * (1 << 20)));
        Assert.InRange(writes, 10, 200);
    }

    [Fact]
    public void Any_node_reports_the_size_and_load_of_both_parts_of_a_split()
    {
        using var cluster = new MovingCluster(seed: 10);
        var world = cluster.World;
        foreach (var key in (string[])["a", "d", "e"]) world.Put(key, "12");
        cluster.End(cluster.Begin("a", "c/"));
        for (var i = 0; i < 150; i++)
        {
            if (i % 2 == 0) world.Get("d");
            else world.Put("d", "12");
            world.RunFor(TimeSpan.FromMilliseconds(50));
        }

        var reports = world.Run(world.Nodes[2].Node.RangeReports.ReadAsync(world.SoonEnough));
        var (idle, busy) = (reports[world.RangeOf("a").Id], reports[world.RangeOf("d").Id]);
        Assert.Equal((1, 3, 0), (idle.Keys, idle.Bytes, idle.OperationsPerSecond));
        Assert.Equal((2, 6, world.LeaderOf(world.RangeOf("d").Group)!.Id), (busy.Keys, busy.Bytes, busy.Leader));
        Assert.InRange(busy.OperationsPerSecond!.Value, 15, 21);
    }

    private static TestWatch Watch(VirtualCluster world, ulong? from)
    {
        var query = new WatchQuery(MovingCluster.RouteOf(world.RangeOf("a")), Encoding.UTF8.GetBytes("a"), default,
            from is { } first ? new(first) : null);
        var sink = new TestWatch(query);
        sink.Watch = world.Run(world.Nodes[2].Node.Watches.OpenAsync(query, sink, CancellationToken.None));
        return sink;
    }
}
