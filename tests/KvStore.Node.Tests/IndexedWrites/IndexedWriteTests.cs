using KvStore.Node.Peer;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Writes;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.IndexedWrites;

/// <summary>Writes behave alike whether their entries lie in the group of the records or in other groups.</summary>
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
    public void A_deletion_of_too_many_entries_is_refused_so_that_an_sdk_divides_it(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 8, isApart);
        var (lease, tags) = (GrantLease(cluster), Enumerable.Range(0, 32).Select(i => $"{i}".PadLeft(2000, '0')));
        cluster.SendAll([.. Enumerable.Range(10, 50).Select(i => PutWith($"acct/{i}", User($"{i}", tags), 0, lease))]);
        var refused = ErrorOf(cluster.Send(Transact(Txn.DeleteInterval("acct/", "acct0"))));
        Assert.Equal((NodeErrorReason.MemoryFull, true), (refused.Reason, refused.NeedsSmallerRequest));

        // The leader divides its own deletions too.
        cluster.Call(cluster.OtherGroup("acct/"), new() { RevokeLease = new() { Lease = lease } });
        cluster.World.RunUntil(() => cluster.Machine(cluster.Records.Group).Leases.Count == 0, MovingCluster.Enough);
        Assert.Empty(cluster.AssertExact());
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
