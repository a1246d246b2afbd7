using System.Text;
using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Tests.Watches;
using KvStore.Node.Transactions;
using KvStore.Node.Watches;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using Command = KvStore.StateMachine.Protos.Commands.Command;
using GrantLease = KvStore.StateMachine.Protos.Commands.GrantLease;
using GroupCommand = KvStore.StateMachine.Protos.Commands.GroupCommand;
using PartKind = KvStore.StateMachine.Protos.Commands.PartKind;
using static KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.Transactions;

public class KeyLockTests
{
    [Fact]
    public void Reads_of_a_locked_key_wait_for_the_acknowledged_write()
    {
        using var cluster = new TransactionCluster(30);
        var (world, b) = (cluster.World, cluster.B);
        cluster.CommitWithoutFinish("new");
        var node = cluster.LeaderOf(b).Node;
        var get = cluster.Read(b);
        var scan = cluster.Scan(b, cluster.LeaderOf(b), ReadConsistency.Linearizable);
        var pinned = node.Reads.PinRangeAsync(cluster.RouteOf(b), null, CancellationToken.None).AsTask();
        Assert.Null(world.Run(cluster.Read(b, ReadConsistency.Stale)).Value);
        Assert.Null(world.Get(b + "-other"));
        world.RunFor(TimeSpan.FromMilliseconds(300));
        Assert.False(get.IsCompleted || scan.IsCompleted || pinned.IsCompleted);

        cluster.DropNothing();
        var written = world.Run(get).Value!.Value;
        Assert.Equal("new", Encoding.UTF8.GetString(written.Value.Span));
        Assert.Equal(written.Modified, world.Run(scan).Values[0].Modified);
        using var range = world.Run(pinned);
        Assert.Equal(written.Modified, range.Revision);
    }

    [Fact]
    public void Each_of_many_waiters_names_a_holder_that_it_has_waited_for()
    {
        const int callers = 16;
        using var cluster = new TransactionCluster(30);
        var world = cluster.World;
        world.Run(cluster.Reserve(cluster.A));
        var batches = Enumerable.Range(0, callers).Select(_ => Submit()).ToList();
        for (var i = 0; i < 4 * callers; i++)
        {
            world.Run(batches[i].Done);
            batches.Add(Submit());
        }

        // New transactions keep the queue of waiters from emptying, but only the first 16 arrive before the reservation
        // expires. Only those 16 may report that they waited for the reservation.
        var conflicts = batches[..^callers].ConvertAll(batch => batch.Stages.Conflict!);
        Assert.Equal(conflicts.Select((_, i) => i < callers),
            conflicts.Select(conflict => conflict.Kind == PartKind.Reservation));
        Assert.All(conflicts.CountBy(conflict => conflict.Holder), named => Assert.InRange(named.Value, 1, callers));

        TestBatch Submit()
        {
            var transaction = Of(Put(cluster.A, "1"), Put(cluster.B, "1"));
            transaction.AcrossRanges = true;
            var batch = TestBatch.Of(world.RangeOf(cluster.A), world.SoonEnough, null,
                new Command { Transaction = transaction });
            cluster.LeaderOf(cluster.A).Node.Writes.Propose(batch);
            return batch;
        }
    }

    [Fact]
    public void The_keys_of_a_lease_include_the_acknowledged_write()
    {
        using var cluster = new TransactionCluster(30);
        var (world, node, group) = (cluster.World, cluster.LeaderOf(cluster.B).Node, cluster.GroupOf(cluster.B));
        var granted = new TaskCompletionSource<ulong>();
        node.Writes.Propose(group, new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = 60_000_000 } },
            world.SoonEnough, CallRetry.UntilAnswered, (_, result, _) => granted.SetResult((ulong)result.Number));
        var leased = Put(cluster.B, "1");
        leased.Put.Lease = world.Run(granted.Task);
        cluster.Drop(command => command.FinishPart is not null || command.ResolvePart is not null);
        world.Run(cluster.Submit(cluster.A, Of(Put(cluster.A, "1"), leased)))[0].Response();

        var found = node.Leases.FindAsync(group, new LeaseId(leased.Put.Lease), keysMax: 10, CancellationToken.None);
        world.RunFor(TimeSpan.FromMilliseconds(300));
        cluster.DropNothing();

        Assert.Equal(cluster.B, Encoding.UTF8.GetString(Assert.Single(world.Run(found)!.Keys).Key.Span));
    }

    [Theory]
    [InlineData(ReadConsistency.Linearizable)]
    [InlineData(ReadConsistency.Follower)]
    public void A_scan_never_shows_a_put_without_a_transaction_that_preceded_it(ReadConsistency consistency)
    {
        using var cluster = new TransactionCluster(39);
        var (world, a, b) = (cluster.World, cluster.A, cluster.B);
        cluster.CommitWithoutFinish("found by the scan");
        var scan = cluster.Scan(b, cluster.LeaderOf(consistency == ReadConsistency.Follower ? a : b), consistency);
        world.RunFor(TimeSpan.FromMilliseconds(20));
        world.Run(cluster.PutAll("earlier", a + 1, b + 1))[0].Response();
        world.Put(b + 2, "later");

        // Let only one transaction finish for now, by dropping the FinishPart and ResolvePart commands of every attempt
        // except the first that is seen.
        ulong? first = null;
        cluster.Drop(command => (command.FinishPart?.Attempt ?? command.ResolvePart?.Attempt) is { } attempt
            && attempt.Counter != (first ??= attempt.Counter));
        world.RunFor(TimeSpan.FromMilliseconds(800));
        Assert.Equal(1, world.StatusOf(cluster.LeaderOf(b), cluster.GroupOf(b)).PreparedParts);
        cluster.DropNothing();

        Assert.Equal(["found by the scan", "earlier", "later"],
            world.Run(scan).Values.Select(value => Encoding.UTF8.GetString(value.Value.Span)));
    }

    [Theory]
    [InlineData(ReadConsistency.Linearizable)]
    [InlineData(ReadConsistency.Follower)]
    public void Overlapping_writers_cannot_starve_a_scan(ReadConsistency consistency)
    {
        using var cluster = new TransactionCluster(40);
        var (world, a, b) = (cluster.World, cluster.A, cluster.B);
        var isScanned = false;
        var writers = Enumerable.Range(0, 16).Select(WriteAsync).ToList();
        world.RunFor(TimeSpan.FromMilliseconds(30));
        var scan = cluster.Scan(b, cluster.LeaderOf(consistency == ReadConsistency.Follower ? a : b), consistency);
        world.RunUntil(() => scan.IsCompleted, TimeSpan.FromMilliseconds(200));
        Assert.NotEmpty(world.Run(scan).Values);
        isScanned = true;
        world.Run(Task.WhenAll(writers));

        async Task WriteAsync(int writer)
        {
            await world.DelayAsync(TimeSpan.FromMilliseconds(writer));
            while (!isScanned) (await cluster.PutAll("1", a + writer, b + writer))[0].Response();
        }
    }

    [Fact]
    public void A_watch_from_now_starts_after_an_acknowledged_transaction()
    {
        using var cluster = new TransactionCluster(41);
        var (world, b) = (cluster.World, cluster.B);
        var node = cluster.LeaderOf(b).Node;
        var query = new WatchQuery(cluster.RouteOf(b), Encoding.UTF8.GetBytes(b), Encoding.UTF8.GetBytes(b + 0), null);
        var earlier = world.Run(node.Watches.OpenAsync(query, new TestWatch(query), CancellationToken.None));
        cluster.CommitWithoutFinish("new");
        var start = node.Watches.OpenAsync(query, new TestWatch(query), CancellationToken.None).AsTask();
        var progress = node.Watches.RequestProgressAsync(earlier, CancellationToken.None).AsTask();
        world.RunFor(TimeSpan.FromMilliseconds(300));
        Assert.False(start.IsCompleted || progress.IsCompleted);

        cluster.DropNothing();
        world.Run(Task.WhenAll(start, progress));
        Assert.Equal("new", world.Get(b, ReadConsistency.Stale));
    }

    [Fact]
    public void A_read_of_a_key_that_stays_locked_fails_as_unavailable()
    {
        using var cluster = new TransactionCluster(31);
        cluster.CommitWithoutFinish("new");
        var error = Assert.Throws<NodeException>(() => cluster.World.Get(cluster.B)).Error;
        Assert.Equal(NodeErrorCode.Unavailable, error.Code);
        Assert.Contains($"group {cluster.GroupOf(cluster.A)}", error.Message, StringComparison.Ordinal);
        Assert.True(cluster.Replicas.Max(replica => replica.OldestPartAge) >= TimeSpan.FromSeconds(2));
    }

    [Fact]
    public void A_write_to_a_locked_key_follows_the_transaction()
    {
        using var cluster = new TransactionCluster(32);
        var (world, b) = (cluster.World, cluster.B);
        cluster.CommitWithoutFinish("first");
        var put = world.Propose(cluster.LeaderOf(b), world.RangeOf(b), TestBatch.Put(b, "second"));
        world.RunFor(TimeSpan.FromMilliseconds(300));
        Assert.False(put.IsCompleted);
        cluster.DropNothing();
        Assert.Equal(CommandStatus.Ok, world.Run(put)[0].Status);
        Assert.Equal("second", world.Get(b));
    }

    [Fact]
    public void A_locked_key_holds_up_its_batch_only_briefly()
    {
        using var cluster = new TransactionCluster(33);
        var (world, b) = (cluster.World, cluster.B);
        cluster.CommitWithoutFinish("locked");
        var began = world.Clock.Now;
        var (free, locked) = (TestBatch.Increment(b + 1, sequence: 0), TestBatch.Put(b, "1"));
        var results = world.Run(world.Propose(cluster.LeaderOf(b), world.RangeOf(b), free, locked, free, locked, free));

        Assert.InRange(world.Clock.Now - began, KeyLockTimeouts.BatchTimeout, KeyLockTimeouts.BatchTimeout * 2);
        Assert.Equal(["1", "KeyLocked", "2", "KeyLocked", "3"],
            results.Select(result => result.Status == CommandStatus.Ok ? $"{result.Number}" : $"{result.Status}"));
    }

    [Fact]
    public void Transactions_on_one_pair_of_keys_commit_in_order_of_arrival()
    {
        using var cluster = new TransactionCluster(34);
        var all = Enumerable.Range(0, 64).Select(i => cluster.PutAll($"{i}", cluster.A, cluster.B)).ToList();
        var revisions = cluster.World.Run(Task.WhenAll(all)).Select(results => results[0].Revision.Value).ToList();
        Assert.Equal(revisions.Order(), revisions);
        Assert.Equal("63", cluster.World.Get(cluster.B));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Overlapping_readers_cannot_starve_a_writer(bool writerSpansGroups)
    {
        using var cluster = new TransactionCluster(35);
        var (world, a, b) = (cluster.World, cluster.A, cluster.B);
        var isWritten = false;
        var readers = Enumerable.Range(0, 16).Select(ReadAsync).ToList();
        world.RunFor(TimeSpan.FromMilliseconds(30));
        var write = writerSpansGroups ? cluster.PutAll("1", a, b) : cluster.PutAll("1", a);
        world.RunUntil(() => write.IsCompleted, TimeSpan.FromMilliseconds(200));
        world.Run(write)[0].Response();
        isWritten = true;
        world.Run(Task.WhenAll(readers));

        async Task ReadAsync(int reader)
        {
            await world.DelayAsync(TimeSpan.FromMilliseconds(reader));
            while (!isWritten) (await cluster.Submit(a, Of(Get(a), Get(b))))[0].Response();
        }
    }

    [Fact]
    public void With_reservations_every_caller_commits_at_its_first_attempt()
    {
        using var cluster = new TransactionCluster(36);
        var (world, a, b) = (cluster.World, cluster.A, cluster.B);
        world.Run(cluster.PutAll("0", a, b));
        world.Run(Task.WhenAll(Enumerable.Range(0, 32).Select(_ => IncrementAsync())));
        Assert.Equal(("32", "32"), (world.Get(a), world.Get(b)));
        cluster.WaitUntilSettled(TimeSpan.FromMilliseconds(500));

        async Task IncrementAsync()
        {
            var reservation = await cluster.Reserve(a, b, cluster.C);
            var read = TransactionCluster.TextOf(await cluster.Read(b))!;
            var next = $"{int.Parse(read, System.Globalization.CultureInfo.InvariantCulture) + 1}";
            var commit = If(Value(b, default, read), [Put(a, next), Put(b, next)], []);
            commit.Reservation = ByteString.CopyFrom(reservation.Token);
            Assert.True((await cluster.Submit(b, commit))[0].Response().Succeeded);
        }
    }

    [Fact]
    public void An_unused_reservation_delays_writers_for_a_second_and_readers_not_at_all()
    {
        using var cluster = new TransactionCluster(37);
        var (world, began) = (cluster.World, cluster.World.Clock.Now);
        world.Run(cluster.Reserve(cluster.A, cluster.B));
        var read = cluster.Read(cluster.B);
        world.RunFor(TimeSpan.FromMilliseconds(50));
        Assert.True(read.IsCompletedSuccessfully);
        Assert.Equal(CommandStatus.Ok, world.Put(cluster.B, "1").Status);
        Assert.InRange(world.Clock.Now - began, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1.2));
    }

    [Fact]
    public void Locked_revisions_count_only_if_no_lock_has_expired()
    {
        using var cluster = new TransactionCluster(38);
        var world = cluster.World;
        world.Run(cluster.PutAll("1", cluster.A, cluster.C));
        var revisions = world.Run(ReadRevisions())!;
        Assert.Equal(world.Map.Ranges.Count(range => range.Keyspace == KeyspaceId.Default), revisions.Count);
        Assert.All([cluster.A, cluster.C], key => Assert.Equal(world.Run(cluster.Read(key)).Value!.Value.Modified,
            revisions.Single(each => each.Range.Id == world.RangeOf(key).Id).Revision));

        world.Run(cluster.Reserve(cluster.C));
        Assert.Null(world.Run(ReadRevisions()));

        Task<IReadOnlyList<RevisionUnderSharedLocks>?> ReadRevisions() =>
            world.Nodes[1].Node.KeyLocks.ReadRevisionsAsync(KeyspaceId.Default, [KeySpan.All], world.SoonEnough);
    }
}
