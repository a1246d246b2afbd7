using System.Text;
using KvStore.Node.Apply;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Replicas;

/// <summary>A slow entry in one group does not keep other groups from applying their entries.</summary>
public sealed class LongApplyTests
{
    private const string LongWorkers = "apply-long";

    [Fact]
    public void Other_groups_apply_while_one_deletes_an_interval()
    {
        using var cluster = VirtualCluster.Started(1);
        var range = cluster.RangeOf("a/1");
        var elsewhere = new[] { "grape", "nut", "tomato" }.First(key => cluster.RangeOf(key).Group != range.Group);
        foreach (var key in (string[])["a/1", "a/2", "b"]) cluster.Put(key, "red");
        foreach (var node in cluster.Nodes) node.Workers.Stalled = LongWorkers;
        var delete =
            cluster.Propose(cluster.WaitForLeaderOf(range.Group), range, Txn.Command(Txn.Of(DeleteAll("a/", "a0"))));
        cluster.RunFor(TimeSpan.FromMilliseconds(100));
        var later = cluster.Propose(cluster.WaitForLeaderOf(range.Group), range, VirtualBatch.Put("a/1", "green"));
        cluster.Put(elsewhere, "brown");
        Assert.Equal("brown", cluster.Get(elsewhere, ReadConsistency.Quorum));
        Assert.False(delete.IsCompleted || later.IsCompleted);
        Assert.Equal("red", cluster.Get("a/1", ReadConsistency.Stale));

        foreach (var node in cluster.Nodes) node.Workers.Stalled = null;
        Assert.Equal(2UL, cluster.Run(delete)[0].Response().Results[0].Delete.Deleted);
        cluster.Run(later);
        Assert.Equal("green", cluster.Get("a/1"));
        Assert.Null(cluster.Get("a/2"));
        cluster.WaitUntilConverged(range.Group);
    }

    [Fact]
    public void A_large_delete_that_is_applied_key_by_key_prefetches_its_keys()
    {
        using var group = WithRange(out _);
        group.Apply(Batch([.. Enumerable.Range(0, 150).Select(i => Put($"b/{i}", "v"))]));
        var before = group.Store.KeysTouched;
        var result = group.Apply(Txn.Command(Txn.Of(Txn.Delete("b/0"), DeleteAll("b/", "b0"))));
        Assert.Equal((149UL, 150L), (result.Response().Results[1].Delete.Deleted, group.Store.KeysTouched - before));
    }

    [Fact]
    public void Idle_replicas_free_all_history_of_a_large_delete_after_its_compaction()
    {
        const int Keys = 2 * CompactionBacklog.StepWrites;
        using var cluster = new VirtualCluster(2);
        foreach (var node in cluster.Nodes)
        {
            node.Configure = options => options with { HistoryKept = TimeSpan.FromSeconds(1) };
            node.Start();
        }
        cluster.WaitUntilReady();
        var range = cluster.RangeOf("a/1");
        var leader = cluster.WaitForLeaderOf(range.Group);
        foreach (var keys in Enumerable.Range(0, Keys).Chunk(256))
            cluster.Run(cluster.Propose(leader, range, [.. keys.Select(key => VirtualBatch.Put($"a/{key}", "v"))]));
        cluster.Run(cluster.Propose(leader, range, Txn.Command(Txn.Of(DeleteAll("a/", "a0")))));

        cluster.RunFor(TimeSpan.FromSeconds(3));
        Assert.All(cluster.Nodes,
            node => Assert.Equal(0, node.Node.Reads.Applied(range.Group).Find(range.Id)!.Store.RecordBytes));
    }

    public static TheoryData<Command, bool> Commands => new()
    {
        { Put("a", "1"), false },
        { Txn.Command(Txn.If(Txn.Exists("a"), [Txn.Put("a", "1"), Txn.Delete("b")], [Txn.Get("a")])), false },
        { Txn.Command(Txn.If(Txn.Exists("a"), [], [DeleteAll("a", "b")])), true },
        { Txn.Command(Txn.Of(Txn.GetAll("a", "b"))), true },
        { Txn.Command(Txn.Of(DeleteAll("a", ""))), true },
        { Txn.Command(Txn.If(Txn.Exists("a").Over("b"), [], [])), true },
        { Txn.Command(Txn.Of(Txn.Put("a", "1"), Txn.Nested(Txn.Of(DeleteAll("a", "b"))))), true },
    };

    [Theory]
    [MemberData(nameof(Commands))]
    public void Transactions_over_intervals_may_take_long(Command command, bool isLong)
    {
        var payload = new EntryPayload { GroupTimeUs = 5, Ranges = { Batch(Put("z", "1"), command) } };
        Assert.Equal(isLong,
            SlowEntryClassifier.Is(
                new Entry(new Term(1), new LogIndex(1), EntryKind.Normal,
                    Google.Protobuf.MessageExtensions.ToByteArray(payload))));
    }

    private static TransactionOperation DeleteAll(string start, string end) =>
        new()
        {
            Delete = new TransactionDelete
            {
                Key = Google.Protobuf.ByteString.CopyFrom(Encoding.UTF8.GetBytes(start)),
                End = Google.Protobuf.ByteString.CopyFrom(Encoding.UTF8.GetBytes(end)),
            },
        };
}
