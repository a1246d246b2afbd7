using Google.Protobuf;
using KvStore.Node.Tests.Keyspaces;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Node.Tests.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Cluster;

/// <summary>The commands that may use the disk reserve while writes are refused.</summary>
public sealed class DiskReserveTests
{
    private const long ReserveBytes = 1 << 20;

    public static TheoryData<int[]> FullNodes => [[0], [1], [0, 1, 2]];

    [Theory, MemberData(nameof(FullNodes))]
    public void Deletions_succeed_while_everything_that_stores_a_value_is_refused(int[] full)
    {
        using var cluster = new TransactionCluster(1);
        var (world, a, b) = (cluster.World, cluster.A, cluster.B);
        string[] keys = [a + 1, a + 2, a + 3, a + 4, b];
        foreach (var key in keys) world.Put(key, "1");
        Fill(world, ReserveBytes - 1, full);

        var session = new TaskCompletionSource<NodeError?>();
        cluster.LeaderOf(a).Node.Writes.OpenSession(
            cluster.GroupOf(a), world.SoonEnough, (_, error) => session.SetResult(error));
        Assert.Null(world.Run(session.Task));
        Send(new Command { Delete = new() { Key = Bytes(a + 1) } });
        Send(new Command { CompareAndSwap = new() { Key = Bytes(a + 2), Expected = Bytes("1") } });
        Send(Txn.Command(Txn.Of(Txn.DeleteAll(a + 3, a + 4))));
        world.Run(cluster.Submit(a + 4, Txn.Of(Txn.Delete(a + 4), Txn.Delete(b))));
        Assert.All(keys, key => Assert.Null(world.Get(key)));

        Command[] stores =
        [
            TestBatch.Put(a, "1"), TestBatch.Increment(a, sequence: 0),
            new() { CompareAndSwap = new() { Key = Bytes(a), NewValue = Bytes("1") } },
            Txn.Command(Txn.Of(Txn.Delete(a + 1), Txn.Nested(Txn.Of(Txn.Put(a, "1"))))),
        ];
        Assert.All(stores, store => AssertRefused(() => Send(store), "is nearly full"));
        AssertRefused(() => world.Run(cluster.Submit(a, Txn.Of(Txn.Delete(a), Txn.Put(b, "1")))), "is nearly full");

        void Send(Command command) => world.Run(world.Propose(cluster.LeaderOf(a), world.RangeOf(a), command));
    }

    [Theory, MemberData(nameof(FullNodes))]
    public void Deletions_are_refused_without_an_unknown_outcome_when_half_of_the_reserve_is_used(int[] full)
    {
        using var cluster = new TransactionCluster(2);
        var (world, a) = (cluster.World, cluster.A);
        Fill(world, ReserveBytes / 4, full);
        var delete = new Command { Delete = new() { Key = Bytes(a) } };
        AssertRefused(() => world.Run(world.Propose(cluster.LeaderOf(a), world.RangeOf(a), delete)), "even deletions");
    }

    [Fact]
    public void A_lease_is_renewed_and_revoked_and_history_is_compacted()
    {
        using var cluster = new KeyspaceCluster(3);
        var world = cluster.World;
        cluster.Create();
        var owner = cluster.OtherGroup("a");
        var lease = (ulong)cluster.Call(owner, new() { GrantLease = new() { TimeToLiveUs = 60_000_000 } }).Number;
        var put = cluster.Send("a", new Command { Put = new() { Key = Bytes("a"), Lease = lease } });
        Fill(world, ReserveBytes - 1, [0, 1, 2]);

        Assert.True(cluster.Call(owner, new() { KeepLeasesAlive = new() { Leases = { lease } } }).Flag);
        Assert.Equal(CommandStatus.Ok, cluster.Call(owner, new() { RevokeLease = new() { Lease = lease } }).Status);
        var range = cluster.RangeOf("a");
        world.RunUntil(() => world.Nodes[0].Node.Reads.Applied(range.Group).Find(range.Id)!.Store.Keys == 0,
            KeyspaceCluster.Enough);
        var compact = new CompactRange
        {
            RangeId = range.Id.Value, Epoch = range.Epoch, Revision = put.Revision.Next.Value, Requested = true,
        };
        Assert.Equal(CommandStatus.Ok, cluster.Call(range.Group, new() { CompactRange = compact }).Status);
    }

    [Fact]
    public void A_worker_gets_its_lease_and_lock_and_a_refused_group_command_names_the_disk()
    {
        using var cluster = new KeyspaceCluster(6);
        var group = cluster.World.Nodes[0].Node.Locks.HomeOf("job")!.Value;
        Fill(cluster.World, ReserveBytes - 1, [0, 1, 2]);

        var lease = (ulong)cluster.Call(group, new() { GrantLease = new() { TimeToLiveUs = 60_000_000 } }).Number;
        Assert.NotEqual(0ul, cluster.Call(group, new() { AcquireLock = new() { Lock = "job", Lease = lease } }).Token);
        var inEtcd = new GrantLease { TimeToLiveUs = 60_000_000, KeyspaceId = KeyspaceId.Etcd.Value };
        AssertRefused(() => cluster.Call(group, new() { GrantLease = inEtcd }), "is nearly full");
    }

    [Fact]
    public void A_move_that_meets_a_full_disk_ends_and_its_keyspace_is_dropped()
    {
        using var cluster = new KeyspaceCluster(4);
        cluster.Create();
        cluster.Put("a", 1000);
        cluster.Lead(cluster.RangeOf("a").Group, 0);
        cluster.Lead(cluster.OtherGroup("a"), 1);
        cluster.Drop(step => step.HandOffStep?.Stage is not null);
        var move = cluster.BeginHandOff("");
        Fill(cluster.World, ReserveBytes - 1, [0, 1, 2]);
        cluster.DropNothing();
        cluster.BeginDrop();

        Assert.Equal(HandOffPhase.Aborted, cluster.End(move));
        cluster.AwaitGone();
    }

    [Fact]
    public void Writes_resume_after_a_third_of_the_keys_was_deleted()
    {
        const long reserve = 32 << 20;
        using var world = VirtualCluster.Started(5, nodes: 1, options => options with
        {
            HistoryKept = TimeSpan.FromSeconds(10), CheckpointLogBytes = 1 << 20, DiskReserveBytes = reserve,
            WalTargetBytes = 3 << 20,
        });
        for (var i = 0; i < 180; i++) world.PutUntilAcknowledged($"apple/{i:000}", new string('x', 100_000));
        world.RunFor(TimeSpan.FromSeconds(2));
        Fill(world, reserve - (2 << 20), [0]);
        AssertRefused(() => world.Put("apple/new", "1"), "is nearly full");

        var deletes = Enumerable.Range(0, 60)
            .Select(i => new Command { Delete = new() { Key = Bytes($"apple/{i:000}") } });
        world.Run(world.Propose(world.Nodes[0], world.RangeOf("apple/"), [.. deletes]));
        world.RunFor(TimeSpan.FromSeconds(40));
        world.Put("apple/new", "1");
        Assert.Equal(100_000, world.Get("apple/060")!.Length);
    }

    [Fact]
    public void The_log_does_not_grow_into_the_reserve_however_long_deletions_continue()
    {
        const long reserve = 8 << 20;
        using var world = VirtualCluster.Started(6, nodes: 1, options => options with { DiskReserveBytes = reserve });
        Fill(world, reserve - 1, [0]);
        var deletes = Enumerable.Repeat(new Command { Delete = new() { Key = Bytes(new string('a', 1000)) } }, 100);
        for (var i = 0; i < 100; i++)
        {
            var results = world.Run(world.Propose(world.Nodes[0], world.RangeOf("a"), [.. deletes]));
            Assert.Equal(CommandStatus.Ok, results[0].Status);
            world.RunFor(TimeSpan.FromMilliseconds(200));
        }
    }

    /// <summary>
    /// Shrinks the disks of the given nodes so that <paramref name="free"/> bytes remain, and then writes so that the
    /// nodes notice.
    /// </summary>
    private static void Fill(VirtualCluster world, long free, int[] nodes)
    {
        foreach (var node in nodes.Select(index => world.Nodes[index]))
            node.Disk.CapacityBytes = node.Disk.UsedBytes + free;
        world.Nodes[0].Node.Writes.Propose(GroupId.Meta, new GroupCommand { CompareHash = new() }, world.SoonEnough,
            Calls.CallRetry.WhenRefused, static (_, _, _) => { });
        world.RunFor(TimeSpan.FromSeconds(2));
    }

    private static void AssertRefused(Action write, string cause)
    {
        var error = Assert.Throws<NodeException>(write).Error;
        Assert.Equal((NodeErrorCode.ResourceExhausted, false), (error.Code, error.OutcomeUnknown));
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
