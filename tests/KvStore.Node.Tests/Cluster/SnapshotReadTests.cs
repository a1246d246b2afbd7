using System.Text;
using Google.Protobuf;
using KvStore.Node.SnapshotReads;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

public class SnapshotReadTests
{
    private static readonly SnapshotScope AllKeys = new([KeyspaceId.Default, KeyspaceId.Etcd, KeyspaceId.System], []);

    [Fact]
    public void Every_node_takes_one_without_a_log_entry_also_for_groups_that_it_has_no_replica_of()
    {
        using var cluster = VirtualCluster.Started(1, nodes: 5);
        cluster.Put("a", "1");
        cluster.Put("z", "2");
        Assert.Contains(cluster.Nodes, node => !node.Node.RunsReplica(cluster.RangeOf("a").Group));
        var before = AppliedIndexes(cluster);
        foreach (var node in cluster.Nodes) Assert.Equal(["1", "2"], Read(cluster, Take(cluster, node), "a", "z"));
        Assert.Equal(before, AppliedIndexes(cluster));
    }

    [Fact]
    public void Writes_to_other_keys_of_its_ranges_do_not_make_it_take_locks()
    {
        using var cluster = VirtualCluster.Started(2);
        var locks = 0;
        cluster.Network.Sent = (_, _, frame) =>
            locks += frame.Calls.Count(call => call.Command?.PreparePart is not null);
        _ = WriteInOrderAsync(cluster, "a", "z");
        var scope = new SnapshotScope([KeyspaceId.Default], [new KeyBounds("b"u8.ToArray(), "y"u8.ToArray())]);
        for (var i = 0; i < 12; i++) Assert.Equal(4, Take(cluster, cluster.Nodes[i % 3], scope).Count);
        Assert.Equal(0, locks);
    }

    /// <summary>
    /// Under constant writes, a snapshot locks its keys in each group. With slow links, the first of these locks expire
    /// before the last lock is acquired.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(40)]
    public void Under_constant_writes_it_never_shows_a_later_write_without_an_earlier_one(int delayMilliseconds)
    {
        using var cluster = VirtualCluster.Started(3);
        foreach (var from in cluster.Nodes)
            foreach (var to in cluster.Nodes)
                cluster.Network.Slow(from.Id, to.Id, TimeSpan.FromMilliseconds(delayMilliseconds));
        var writers = Enumerable.Range(0, 4).Select(i => WriteInOrderAsync(cluster, $"z{i}", $"a{i}")).ToList();
        for (var i = 0; i < 12; i++)
        {
            cluster.RunFor(TimeSpan.FromMilliseconds(7 + 5 * delayMilliseconds));
            var values = Read(cluster, Take(cluster, cluster.Nodes[i % 3]), "z0", "a0")
                .ConvertAll(value => int.Parse(value ?? "0", null));
            Assert.InRange(values[0] - values[1], 0, 1);
        }
        Assert.All(writers, writer => Assert.Null(writer.Exception));
        Assert.NotNull(cluster.Get("a0"));
    }

    [Fact]
    public void After_a_slow_attempt_the_next_locks_last_long_enough()
    {
        using var cluster = VirtualCluster.Started(3);
        foreach (var from in cluster.Nodes)
            foreach (var to in cluster.Nodes) cluster.Network.Slow(from.Id, to.Id, TimeSpan.FromMilliseconds(60));
        var lifetimes = new SortedSet<ulong>();
        cluster.Network.Sent = (_, _, frame) => lifetimes.UnionWith(
            frame.Calls.Select(call => call.Command?.PreparePart?.LifetimeUs).OfType<ulong>());
        for (var i = 0; i < 4; i++) _ = WriteInOrderAsync(cluster, $"z{i}", $"a{i}");
        cluster.RunFor(TimeSpan.FromMilliseconds(300));
        Take(cluster, cluster.Nodes[0]);
        Assert.Equal(2, lifetimes.Count);
        Assert.InRange(lifetimes.Max, 1_000_000UL, 2_000_000UL);
    }

    [Fact]
    public void It_waits_for_a_transaction_that_is_finished_in_only_one_group()
    {
        using var cluster = VirtualCluster.Started(4);
        var (first, second) = (cluster.RangeOf("a"), cluster.RangeOf("h"));
        var coordinator = cluster.WaitForLeaderOf(first.Group);
        Assert.NotEqual(coordinator, cluster.WaitForLeaderOf(second.Group));
        cluster.Network.Filter = (_, _, frame) => frame.Calls.All(call => call.Command?.FinishPart is null);
        var transaction = new Transaction { AcrossRanges = true, Success = { Put("a"), Put("h") } };
        cluster.Run(cluster.Propose(coordinator, first, new Command { Transaction = transaction }));
        Assert.Equal(("1", null), (cluster.Get("a"), cluster.Get("h", ReadConsistency.Stale)));
        Assert.Equal(["1", "1"], Read(cluster, Take(cluster, coordinator), "a", "h"));

        static TransactionOperation Put(string key) => new()
        {
            Put = new TransactionPut { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8("1") },
        };
    }

    [Fact]
    public void Its_hold_survives_the_leader()
    {
        using var cluster = VirtualCluster.Started(5, configure: options => options with { HistoryRevisionsKept = 2 });
        cluster.Put("a", "held");
        var leader = cluster.WaitForLeaderOf(cluster.RangeOf("a").Group);
        cluster.Run(leader.Node.Snapshots
            .HoldAsync(AllKeys, 1, TimeSpan.FromMinutes(1), 1, cluster.SoonEnough));
        var snapshot = Take(cluster, leader);
        leader.Crash();
        for (var i = 0; i < 10; i++) cluster.PutUntilAcknowledged("a", "new");
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(["held"], Read(cluster, snapshot, "a"));
    }

    [Fact]
    public void It_fails_without_a_quorum()
    {
        using var cluster = VirtualCluster.Started(6);
        foreach (var node in cluster.Nodes.Skip(1)) node.Crash();
        var error = Assert.Throws<NodeException>(() => Take(cluster, cluster.Nodes[0])).Error;
        Assert.Contains(error.Code, (NodeErrorCode[])[NodeErrorCode.Unavailable, NodeErrorCode.DeadlineExceeded]);
    }

    private static IReadOnlyList<RangeRevision> Take(VirtualCluster cluster, VirtualNode node,
        SnapshotScope? scope = null) =>
        cluster.Run(node.Node.Snapshots.TakeAsync(scope ?? AllKeys, cluster.SoonEnough));

    private static List<string?> Read(VirtualCluster cluster, IReadOnlyList<RangeRevision> snapshot,
        params string[] keys) => [.. keys.Select(key =>
    {
        var (range, revision) = snapshot.Single(part => part.Range.Id == cluster.RangeOf(key).Id);
        var query = new GetQuery(new RangeRoute(range.Id, range.Epoch), Encoding.UTF8.GetBytes(key),
            ReadConsistency.Linearizable, TimeSpan.Zero, revision);
        var answer = cluster.Run(cluster.WaitForLeaderOf(range.Group).Node.Reads.GetAsync(query, default));
        return answer.Value is { } value ? Encoding.UTF8.GetString(value.Value.Span) : null;
    })];

    private static List<LogIndex> AppliedIndexes(VirtualCluster cluster) =>
        [.. cluster.Map.Groups.Select(group => cluster.StatusOf(cluster.WaitForLeaderOf(group.Id), group.Id).Applied)];

    /// <summary>Writes 1, 2, 3 and so on to each of the keys in turn.</summary>
    private static async Task WriteInOrderAsync(VirtualCluster cluster, params string[] keys)
    {
        for (var value = 1; ; value++)
        {
            foreach (var key in keys)
            {
                var range = cluster.RangeOf(key);
                while (cluster.LeaderOf(range.Group) is not { } leader
                    || await cluster.Propose(leader, range, VirtualBatch.Put(key, $"{value}"))
                        is not [{ Status: CommandStatus.Ok }])
                    await cluster.DelayAsync(TimeSpan.FromMilliseconds(10));
            }
        }
    }
}
