using KvStore.Node.Locks;
using KvStore.Node.Peer;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Writes;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.IndexedWrites;

/// <summary>
/// Writes behave the same whether their index entries are in the same group as the records or in other groups.
/// </summary>
public sealed class IndexedWriteTests
{
    private static Command Transact(params TransactionOperation[] operations) => Txn.Command(Txn.Of(operations));

    private static Command PutWith(string key, string value, ulong ttl = 0, ulong lease = 0) =>
        new() { Put = new() { Key = Bytes(key), Value = Bytes(value), TtlMs = ttl, Lease = lease } };

    private static ulong GrantLease(IndexedCluster cluster) =>
        cluster.Call(cluster.OtherGroup("acct/"), new() { GrantLease = new() { TimeToLiveUs = 600_000_000 } }).Id;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_duplicate_of_a_long_value_is_refused_with_the_whole_value(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 1, isApart);
        var email = new string('x', 64);
        cluster.Send(PutWith("acct/1", User(email)));
        var violation = ErrorOf(cluster.Send(PutWith("acct/2", User(email))));
        Assert.Equal((NodeErrorReason.UniqueViolation, $"[\"{email}\"]"), (violation.Reason, violation.IndexValues));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_kind_of_write_keeps_the_entries_and_its_own_result(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 1, isApart);
        var versioned = new Command { Put = new(PutWith("acct/1", User("Zoe", "a"), ttl: 60_000).Put) { Version = 7 } };
        var revision = cluster.Send(versioned).Revision;
        var mismatch = cluster.Send(Swap("acct/1", expected: null, User("pat")));
        Assert.Equal((CommandStatus.Mismatch, 7UL), (mismatch.Status, mismatch.Current?.Version));
        Assert.InRange(mismatch.RemainingTtlMilliseconds, 1UL, 60_000UL);
        Assert.True(cluster.Send(Swap("acct/1", null, User("pat", "a", "b"), revision.Value)).Succeeded);
        cluster.Send(Transact(Merge("acct/2", User("ann", "b")))).Response();
        Assert.Equal("ann=2 pat=1", cluster.AssertExact());

        var violation = ErrorOf(cluster.Send(Transact(Merge("acct/2", """{"email":"PAT"}"""))));
        Assert.Equal((NodeErrorReason.UniqueViolation, "email", """["pat"]"""),
            (violation.Reason, violation.Index, violation.IndexValues));
        Assert.DoesNotContain("acct/1", violation.Message, StringComparison.Ordinal);
        ErrorOf(cluster.Send(Transact(Txn.Put("acct/3", User("x")), Txn.Put("acct/4", User("x")))));

        var exchange =
            Txn.Of(Txn.Put("acct/2", User("pat")), Txn.Put("acct/1", User("ann", "c")), Txn.Put("zebra", ""));
        exchange.AcrossRanges = true;
        cluster.Send(Txn.Command(exchange)).Response();
        var numbered = new NumberedPut { Prefix = Bytes("acct/n"), Values = { Bytes(User("ned")) } };
        var sorted = new TransactionGet { Key = Bytes("acct/"), End = Bytes("acct0"), SortBy = SortTarget.Version };
        var append = new TransactionPut { Key = Bytes("acct/count"), Update = new() { NumberedPut = numbered } };
        cluster.Send(Transact(new() { Put = append }, new() { Get = sorted })).Response();
        Assert.Equal("ann=1 ned=n00000000000000000001 pat=2", cluster.AssertExact());

        var puts = new[] { "q", "r", "s", "pat", "t" }.Select((email, i) => PutWith($"acct/l{i}", User(email)).Put);
        var load = new Command { Load = new() { Puts = { puts } } };
        while (cluster.Send(load) is { Status: CommandStatus.Ok, Count: var applied })
            for (var i = 0; i < applied; i++) load.Load.Puts.RemoveAt(0);
        Assert.Equal(2, load.Load.Puts.Count);
        cluster.Send(Transact(Txn.DeleteInterval("acct/l1", "acct/o"))).Response();

        var results = cluster.SendAll(Put("b", "1"), Put("acct/5", User("u")), Put("acct/6", User("v", "a")),
            Delete("acct/5"), Delete("acct/5"), Swap("acct/2", User("pat"), null), Put("acct/7", "{"));
        Assert.Equal([false, false, false, true, false, true, false], results.Select(result => result.Flag));
        Assert.Equal(NodeErrorReason.NotIndexable, ErrorOf(results[^1]).Reason);
        Assert.Equal("ann=1 q=l0 v=6", cluster.AssertExact());
        Assert.Equal(isApart, cluster.World.Map.Resolve(cluster.Tag, default)!.Group != cluster.Records.Group);
    }

    [Fact]
    public void A_write_to_a_new_index_is_one_log_entry_and_no_client_can_reach_the_entries()
    {
        using var cluster = new IndexedCluster(seed: 2, isApart: false);
        cluster.World.RunFor(TimeSpan.FromSeconds(2));
        var before = cluster.Machine(cluster.Records.Group).Applied;
        cluster.Send(Put("acct/1", User("ann", "a", "b")));
        cluster.World.RunFor(TimeSpan.FromMilliseconds(100));
        Assert.Equal(before.Next, cluster.Machine(cluster.Records.Group).Applied);

        var entries = cluster.World.Map.Resolve(cluster.Email, default)!;
        var write = VirtualBatch.Of(entries, cluster.World.SoonEnough, session: null, Put("x", "1"));
        cluster.World.WaitForLeaderOf(entries.Group).Node.Writes.Propose(write);
        Assert.All(new Task[] { write.Done, cluster.Read(entries, "x", ReadConsistency.Linearizable) }, refused =>
            Assert.Equal(NodeErrorCode.InvalidArgument,
                Assert.Throws<NodeException>(() => cluster.World.Run(refused)).Error.Code));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Of_racing_writers_one_gets_a_value_exactly_once_while_nodes_crash(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 3, isApart);
        var (world, group) = (cluster.World, cluster.Records.Group);
        var writes = Enumerable.Range(0, 24).Select(i => (Session: (world.OpenSession(group), group),
            Command: new Command(Swap($"acct/{i}", null, User($"{"az"[i % 2]}{i % 6}", "t"))) { Sequence = 1 }))
            .ToList();
        var sent = writes.ConvertAll(write => cluster.SendAsync("acct/", write.Command, write.Session));
        foreach (var node in world.Nodes)
        {
            world.RunFor(TimeSpan.FromMilliseconds(4));
            node.Crash();
            node.Start();
            world.WaitUntilReady();
        }
        var results = sent.ConvertAll(task => world.Run(task));
        Assert.Equal(6, results.Count(result => result.Succeeded));
        Assert.Equal(6, cluster.AssertExact().Split(' ').Length);
        Assert.Equal(results.Select(result => (result.Status, result.Revision)), writes
            .Select(write => world.Run(cluster.SendAsync("acct/", write.Command, write.Session)))
            .Select(result => (result.Status, result.Revision)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_entries_of_a_record_go_with_its_ttl_and_its_lease(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 4, isApart);
        var lease = GrantLease(cluster);
        cluster.SendAll(PutWith("acct/1", User("x", "a"), ttl: 500), PutWith("acct/2", User("y", "a"), lease: lease),
            PutWith("acct/3", User("z"), ttl: 600_000));
        Assert.Equal("x=1 y=2 z=3", cluster.AssertExact());
        cluster.Call(cluster.OtherGroup("acct/"), new() { RevokeLease = new() { Lease = lease } });
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal("z=3", cluster.AssertExact());
    }

    [Fact]
    public void Records_take_their_indexes_along_even_if_a_lease_ends_during_the_move()
    {
        using var cluster = new IndexedCluster(seed: 5, isApart: false);
        var (owner, lease) = (cluster.OtherGroup("acct/"), GrantLease(cluster));
        cluster.SendAll(PutWith("acct/1", User("x", "a"), lease: lease), Put("acct/2", User("y")));
        var move = cluster.BeginAndClose("acct/");
        cluster.Call(owner, new() { RevokeLease = new() { Lease = lease } });
        cluster.Drop(command => command.SetIndexes is not null);
        Assert.Equal(HandOffPhase.Committed, cluster.End(move));
        Assert.Equal(NodeErrorReason.UniqueViolation, ErrorOf(cluster.Send(Put("acct/3", User("y")))).Reason);
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal("y=2", cluster.AssertExact());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_condition_on_an_index_fails_after_a_phantom_and_a_step_changes_no_exact_entry(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 6, isApart);
        var range = cluster.World.Map.Resolve(cluster.Tag, default)!;
        var condition = IndexConditions.Unchanged(cluster.World.Map.FindIndex(cluster.Tag)!,
            Storage.Engine.KeyBounds.Prefix(IndexValues.EncodeTextPrefix(new IndexField(), "admin")),
            cluster.Machine(range.Group).Owned.Find(range.Id)!.Store.Revision);
        Assert.True(Insert("acct/1", User("x", "guest")).Succeeded);
        Assert.True(Insert("acct/2", User("y", "admin")).Succeeded);
        Assert.Contains("acct/1=", Insert("acct/3", User("x", "admin")).Texts(), StringComparison.Ordinal);

        var step = new IndexStep
        {
            IndexId = cluster.Email.Value, Start = Bytes("acct/"), End = Bytes("acct0"), Limit = 1,
            Route = new() { RangeId = cluster.Records.Id.Value, Epoch = cluster.Records.Epoch },
        };
        var calls = cluster.World.Nodes[0].Node.Calls;
        Assert.Equal(new IndexStepResult(Records: 1, Bytes("acct/2"), Failure: null),
            cluster.World.Run(IndexSteps.RunAsync(calls, cluster.Records.Group, step, cluster.World.SoonEnough)));
        Assert.Equal("x=1 y=2", cluster.AssertExact());

        TransactionResponse Insert(string key, string value) =>
            cluster.Send(Txn.Command(Txn.If(condition, [Txn.Put(key, value)], [Txn.Get("acct/1")]))).Response();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public void A_deletion_of_too_many_entries_is_refused_so_that_an_sdk_divides_it(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 8, isApart);
        var (lease, tags) = (GrantLease(cluster), Enumerable.Range(0, 32).Select(i => $"{i}".PadLeft(2000, '0')));
        cluster.SendAll([.. Enumerable.Range(10, 50).Select(i => PutWith($"acct/{i}", User($"{i}", tags), 0, lease))]);
        var refused = ErrorOf(cluster.Send(Transact(Txn.DeleteInterval("acct/", "acct0"))));
        Assert.Equal((NodeErrorReason.MemoryFull, true), (refused.Reason, refused.NeedsSmallerRequest));

        // The leader also splits the deletions that it proposes itself, such as those for a revoked lease.
        cluster.Call(cluster.OtherGroup("acct/"), new() { RevokeLease = new() { Lease = lease } });
        cluster.World.RunUntil(() => cluster.Machine(cluster.Records.Group).Leases.Count == 0, MovingCluster.Enough);
        Assert.Empty(cluster.AssertExact());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_fenced_write_changes_its_entries_only_while_its_token_holds_the_lock(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 9, isApart);
        var (world, locks) = (cluster.World, cluster.World.Nodes[0].Node.Locks);
        var home = world.Map.Resolve(KeyspaceId.System, LockKeys.KeyOf("l"))!.Group;
        var lease = new LeaseId(cluster.Call(home, new() { GrantLease = new() { TimeToLiveUs = 600_000_000 } }).Id);
        var (claim, release) = (new TaskCompletionSource<ulong>(), new TaskCompletionSource<bool>());
        locks.Acquire(new LockAcquisition("l", lease), world.SoonEnough, (held, _) => claim.SetResult(held.Token));
        var fence = new Fence { Lock = "l", Token = world.Run(claim.Task) };
        Assert.Equal(CommandStatus.Ok, cluster.Send(new(Put("acct/1", User("x", "a"))) { Fence = fence }).Status);

        locks.Release("l", fence.Token, world.SoonEnough, (released, _) => release.SetResult(released));
        Assert.True(world.Run(release.Task));
        var next = new TaskCompletionSource();
        locks.Acquire(new LockAcquisition("l", lease), world.SoonEnough, (_, _) => next.SetResult());
        world.Run(next.Task);
        Assert.Equal(CommandStatus.Fenced, cluster.Send(new(Put("acct/1", User("y", "b"))) { Fence = fence }).Status);
        Assert.Equal("x=1", cluster.AssertExact());
    }

    [Fact]
    public void Merged_ranges_of_records_and_of_entries_keep_their_indexes()
    {
        using var cluster = new IndexedCluster(seed: 10, isApart: true);
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.Begin("acct/", splitKey: "acct0")));
        cluster.SendAll(Put("acct/1", User("ann", "a")), Put("acct/2", User("zoe", "a")));
        cluster.End(cluster.Begin("acct/", target: cluster.RangeOf("acct0").Group));
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.BeginMerge("acct/", "acct0")));
        cluster.Move(cluster.Email, Entries()[1].Group, from: []);
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.BeginMerge(Entries()[0], Entries()[1])));

        Assert.All(cluster.SendAll(Put("acct/3", User("ann")), Put("acct/4", User("zoe"))),
            result => Assert.Equal(NodeErrorReason.UniqueViolation, ErrorOf(result).Reason));
        cluster.Send(Put("acct/2", User("pat", "b")));
        Assert.Equal("ann=1 pat=2", cluster.AssertExact());

        List<RangeDescriptor> Entries() => [.. cluster.World.Map.Ranges.Where(each => each.Keyspace == cluster.Email)];
    }

    [Fact]
    public void A_drop_that_one_group_delays_does_not_block_the_writes_in_the_others()
    {
        using var cluster = new IndexedCluster(seed: 11, isApart: true);
        cluster.Isolate(cluster.World.Map.Ranges.Last(range => range.Keyspace == cluster.Email).Group);
        cluster.ChangeMap(new() { DropKeyspace = new() { KeyspaceId = cluster.Email.Value } });
        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(CommandStatus.Ok, cluster.Send(Put("acct/1", User("ann"))).Status);
        Assert.Equal(IndexState.Dropping, cluster.World.Map.FindIndex(cluster.Email)?.State);
    }

    [Fact]
    public void An_unavailable_index_delays_only_the_expiry_of_its_own_records()
    {
        using var cluster = new IndexedCluster(seed: 12, isApart: true);
        cluster.ChangeMap(new() { CreateIndex = new() { Definition = new(ByEmail) { Prefix = Bytes("b/") } } });
        var (world, machine) = (cluster.World, cluster.Machine(cluster.Records.Group));
        world.RunUntil(() => machine.Indexes.Of(KeyspaceId.Default).Length == 3, MovingCluster.Enough);
        cluster.SendAll(PutWith("acct/1", User("ann", "a"), ttl: 1000), PutWith("b/1", User("bob"), ttl: 1000));
        cluster.Isolate(world.Map.Resolve(cluster.Tag, default)!.Group);
        world.RunFor(TimeSpan.FromSeconds(2));
        Assert.Equal(1, machine.Owned.Find(cluster.Records.Id)!.Store.Keys);
    }

    [Fact]
    public void A_batch_runs_no_command_on_a_key_after_one_that_the_caller_may_retry()
    {
        using var cluster = new IndexedCluster(seed: 13, isApart: false);
        var batch = VirtualBatch.Of(cluster.Records, cluster.World.SoonEnough, session: null,
            Put("acct/1", "1"), Put("acct/1", "2"), Put("acct/2", "3"));
        var answers = new Queue<CommandStatus>([CommandStatus.ResourceExhausted, CommandStatus.Ok, CommandStatus.Ok]);
        new SplitBatch(batch, results: [], cluster.World.Nodes[0].Node.Calls,
            write => write.Applied([new(answers.Dequeue(), default)])).RunWave();
        Assert.Equal([CommandStatus.ResourceExhausted, CommandStatus.KeyLocked, CommandStatus.Ok],
            cluster.World.Run(batch.Done).Select(result => result.Status));
    }

    [Fact]
    public void Entries_count_towards_the_quota_and_writes_continue_while_their_index_is_dropped()
    {
        using var cluster = new IndexedCluster(seed: 7, isApart: true);
        cluster.Send(Put("acct/1", User(new string('x', 600))));
        cluster.World.Run(
            cluster.World.Nodes[0].Node.Keyspaces.SetQuotaAsync(KeyspaceId.Default, 1000, cluster.World.SoonEnough));
        cluster.World.RunUntil(IsExceeded, MovingCluster.Enough);

        cluster.ChangeMap(new() { DropKeyspace = new() { KeyspaceId = cluster.Email.Value } });
        for (var i = 0; cluster.World.Map.FindIndex(cluster.Email) is not null; i++)
            Assert.Equal(CommandStatus.Ok, cluster.Send(Put("acct/1", User($"x{i % 10}"))).Status);
        cluster.World.RunUntil(() => !IsExceeded(), MovingCluster.Enough);
        Assert.All(cluster.SendAll(Put("acct/2", User("y", "a")), Put("acct/3", User("y", "a"))),
            result => Assert.Equal(CommandStatus.Ok, result.Status));
        Assert.Empty(cluster.AssertExact());

        bool IsExceeded() => cluster.Machine(cluster.Records.Group).Keyspaces.Quotas[KeyspaceId.Default].Exceeded;
    }
}
