using KvStore.Node.Balancing;
using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.IndexedWrites;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Balancing;

/// <summary>Whole nodes in virtual time, which report saturated apply threads.</summary>
public sealed class SplitCostTests : IDisposable
{
    private const int WritesPerStep = 25;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(200);

    private readonly Random _random = new(1);
    private readonly MovingCluster _cluster = new(VirtualCluster.Started(1, configure: options => options with
    {
        DataGroups = 4, BalanceNewCluster = true,
        BalancingPolicy =
            new() { LoadMin = 64, LoadDelay = TimeSpan.FromSeconds(6), ReturnDelay = TimeSpan.FromSeconds(6) },
    }));

    private VirtualCluster World => _cluster.World;

    private BalanceReport? Latest => World.LeaderOf(GroupId.Meta)?.Node.Balancer.Latest;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Transactions_on_adjacent_keys_do_not_prevent_a_split()
    {
        WriteUntil(() => World.Map.EndedHandOffs.Count > 0, key => Transfer(key, $"{key}-total"));

        Assert.NotEqual(World.RangeOf("a000").Group, World.RangeOf("a999").Group);
    }

    [Theory, InlineData(false), InlineData(true)]
    [Trait("Category", "Long")]
    public void A_split_that_most_writes_would_cross_is_undone_and_not_repeated(bool isIndexed)
    {
        if (isIndexed) CreateIndex();
        _cluster.End(_cluster.Begin("a", splitKey: "a5"));

        WriteUntil(() => Latest?.Plan.State == BalanceState.Stuck && World.Map.EndedHandOffs.Count > 1, key => isIndexed
            ? TestBatch.Put(key, Accounts.User($"{_random.Next()}")) : Transfer(key, $"a{_random.Next(1000):000}b"));

        Assert.Contains(World.Map.EndedHandOffs, move => move.Reason.Contains("not pay", StringComparison.Ordinal));
        Assert.Contains("a split would not pay", Latest!.Plan.Summary, StringComparison.Ordinal);
        var indexes = World.Map.Indexes.Select(index => World.Map.Resolve(index.Id, default)!);
        Assert.All(indexes.Append(World.RangeOf("a9")), range => Assert.Equal(World.RangeOf("a0").Group, range.Group));
    }

    [Fact]
    public void An_index_in_another_group_reports_its_writes_as_load()
    {
        using var cluster = new IndexedCluster(1, isApart: true);
        for (var i = 0; i < 20; i++)
        {
            cluster.Send(TestBatch.Put($"acct/{i}", Accounts.User($"{i}", "tag")));
            cluster.World.RunFor(Step);
        }

        var reports = cluster.World.Run(cluster.World.Nodes[0].Node.RangeReports.ReadAsync(cluster.World.SoonEnough));

        Assert.InRange(reports[cluster.World.Map.Resolve(cluster.Tag, default)!.Id].OperationsPerSecond ?? 0, 2, 6);
        Assert.InRange(reports[cluster.Records.Id].PartsPerSecond, 2, 6);
    }

    private static Command Transfer(params string[] keys) => new()
    {
        Transaction = new()
        {
            AcrossRanges = true,
            Success = { keys.Select(key => new TransactionOperation { Put = new() { Key = Bytes(key) } }) },
        },
    };

    private void CreateIndex()
    {
        var create = KeyspaceProposals.ForMap(
            new() { CreateIndex = new() { Definition = new(Accounts.ByEmail) { Prefix = Bytes("a") } } });
        World.Run(CallTasks.AskAsync(done =>
            World.Nodes[0].Node.Writes.Propose(GroupId.Meta, create, World.SoonEnough, CallRetry.UntilAnswered, done)));
        World.RunFor(TimeSpan.FromSeconds(2));
    }

    private void WriteUntil(Func<bool> isDone, Func<string, Command> write)
    {
        for (var end = World.Clock.Now + MovingCluster.Enough; !isDone(); World.RunFor(Step))
        {
            Assert.True(World.Clock.Now < end, Latest?.Plan.Summary);
            foreach (var node in World.Nodes)
                foreach (var worker in node.Node.LedReplicas.Select(replica => replica.ApplyWorker).Distinct())
                    worker.Busy.Add(Step);
            for (var i = 0; i < WritesPerStep; i++)
            {
                var key = $"a{_random.Next(1000):000}";
                _ = World.Propose(World.WaitForLeaderOf(World.RangeOf(key).Group), World.RangeOf(key), write(key));
            }
        }
    }
}
