using KvStore.Node.Consensus;
using KvStore.Node.Indexes;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.IndexedWrites;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.Indexes.AccountQueries;

namespace KvStore.Node.Tests.Indexes;

public sealed class BuildTests
{
    private static NodeErrorReason RefusalOf(Action call) => Assert.Throws<NodeException>(call).Error.Reason;

    private static List<IndexProblem> Verify(MovingCluster cluster, VerifyMode mode)
    {
        var (problems, position) = (new List<IndexProblem>(), ReadOnlyMemory<byte>.Empty);
        do
        {
            var page = cluster.World.Run(
                cluster.Caller().IndexVerifier.VerifyAsync(Named("email"), mode, position, cluster.World.SoonEnough));
            problems.AddRange(page.Problems);
            position = page.Next;
        }
        while (!position.IsEmpty);
        return problems;
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_build_keeps_its_rate_and_continues_through_writes_a_split_and_a_failover()
    {
        using var cluster = new MovingCluster(VirtualCluster.Started(seed: 5,
            configure: options => options with { DataGroups = 3, IndexBuildRecordsPerSecond = 100 }));
        var world = cluster.World;
        foreach (var keys in Enumerable.Range(100, 800).Chunk(100))
        {
            var load = new Load { Puts = { keys.Select(key => VirtualBatch.Put($"acct/{key}", User($"u{key}")).Put) } };
            world.Run(cluster.SendAsync("acct/", new Command { Load = load }));
        }
        cluster.Lead(GroupId.Meta, 0);
        var began = world.Clock.Now;
        var id = cluster.Declare(ByEmail).Id;
        world.RunUntil(() => Progress().Records > 0, MovingCluster.Enough);
        Assert.InRange(Progress().Records, 1UL, (ulong)(100 * (world.Clock.Now - began).TotalSeconds) + 2);
        Assert.Equal(800UL, Progress().RecordsEstimate);
        var early = Assert.Throws<NodeException>(() => cluster.Query(By("email"))).Error;
        Assert.Equal((NodeErrorCode.Unavailable, NodeErrorReason.IndexNotReady), (early.Code, early.Reason));

        cluster.Write("100", User("early"));
        cluster.Write("899", null);
        cluster.SplitRecords("600");
        world.Nodes[0].Crash();
        world.RunUntil(() => Progress().Phase == IndexPhase.Ready, MovingCluster.Enough);

        Assert.Equal(799UL, Progress().Records);
        Assert.Equal(799, cluster.Count(By("email")).Count);
        Assert.Equal("100", cluster.QueryAll(By("email", "early")));
        Assert.Empty(Verify(cluster, VerifyMode.Report));

        IndexProgress Progress() => cluster.Caller().Map!.FindIndex(id)!.Progress;
    }

    [Fact]
    public void A_build_stops_at_a_bad_record_and_starts_again_when_the_index_is_declared_again()
    {
        using var cluster = new MovingCluster(seed: 6);
        cluster.Write("1", User("ann"));
        cluster.Write("2", User("ANN"));
        cluster.Declare(ByEmail);
        var failure = cluster.AwaitBuild("email").Progress.Failure;
        Assert.Equal(["acct/1", "acct/2"],
            new[] { failure.Key, failure.OtherKey }.Select(k => k.ToStringUtf8()).Order());
        Assert.Equal(NodeErrorReason.IndexNotReady, RefusalOf(() => cluster.Query(By("email"))));

        cluster.World.RunFor(TimeSpan.FromSeconds(1));
        cluster.Write("2", """{"email":2}""");
        cluster.Declare(ByEmail);
        failure = cluster.AwaitBuild("email").Progress.Failure;
        Assert.Equal((false, "acct/2"), (failure.Duplicate, failure.Key.ToStringUtf8()));

        cluster.Write("2", User("bea"));
        var id = cluster.Declare(ByEmail).Id;
        cluster.AwaitBuild("email");
        Assert.Equal("1 2", cluster.QueryAll(By("email")));
        Assert.Equal(id, cluster.Declare(ByEmail).Id);
        Assert.Equal(NodeErrorReason.AlreadyExists, RefusalOf(() => cluster.Declare(new(ByEmail) { Unique = false })));

        Assert.True(Drop());
        Assert.False(Drop());
        Assert.Equal(NodeErrorReason.IndexNotFound, RefusalOf(() => cluster.Query(By("email"))));

        bool Drop() => cluster.World.Run(
            cluster.Caller().Indexes.DropAsync(Named("email"), cluster.World.SoonEnough, cluster.World.SoonEnough));
    }

    [Fact]
    public void A_build_takes_smaller_steps_for_records_with_many_entries()
    {
        using var cluster = new MovingCluster(seed: 7);
        var tags = Enumerable.Range(0, 30).Select(tag => $"{tag}".PadRight(2000, '.')).ToList();
        for (var key = 0; key < 60; key++) cluster.Write($"{key}", User("", tags));

        cluster.Declare(ByTag);

        Assert.Equal(IndexState.Ready, cluster.AwaitBuild("tag").State);
        Assert.Equal(60, cluster.Count(By("tag", tags[7])).Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_verification_finds_every_difference_and_a_repair_keeps_the_index_unique(bool isApart)
    {
        using var cluster = new IndexedCluster(seed: 8, isApart);
        foreach (var name in (string[])["ann", "bea", "max", "zoe"]) cluster.Write(name, User(name));
        Assert.All(["email", "tag"], name => cluster.AwaitBuild(name));

        // Make the group forget its indexes until the next revision of the cluster map.
        var forget =
            new MaintainedIndexes { KeyspaceId = KeyspaceId.Default.Value, Epoch = cluster.World.Map.Revision };
        cluster.Call(cluster.Records.Group, new() { SetIndexes = forget });
        cluster.Write("ann", null);
        cluster.Write("bea", User("ann"));
        cluster.Write("copy", User("max"));
        cluster.Write("zoe", "not JSON");
        cluster.ChangeMap(new() { RecordBackup = 1 });

        Assert.Equal("max", cluster.QueryAll(By("email")));
        Assert.Equal("", cluster.QueryAll(By("email", "bea")));
        string[] stale = ["StaleEntry acct/ann", "StaleEntry acct/bea", "StaleEntry acct/zoe"];
        string[] manual = ["Duplicate acct/copy acct/max", "InvalidRecord acct/zoe"];
        Assert.Equal([.. manual, "MissingEntry acct/bea", .. stale], Describe(Verify(cluster, VerifyMode.Report)));
        Assert.Equal(manual, Describe(Verify(cluster, VerifyMode.Repair).Where(problem => !problem.IsRepaired)));
        Assert.Equal(manual, Describe(Verify(cluster, VerifyMode.Report)));
        Assert.Equal("bea max", cluster.QueryAll(By("email")));

        static IEnumerable<string> Describe(IEnumerable<IndexProblem> problems) => problems
            .Select(each => $"{each.Kind} {each.Key.ToStringUtf8()} {each.OtherKey.ToStringUtf8()}".Trim()).Order();
    }

    [Fact]
    public void A_recovered_group_of_entries_refuses_new_values_before_the_group_of_the_records_does()
    {
        using var cluster = new IndexedCluster(seed: 9, isApart: true);
        Assert.All(["email", "tag"], name => cluster.AwaitBuild(name));
        var map = cluster.Caller().Map!;
        var recovered = ClusterMapChanges.Apply(
            map, ForcedReconfiguration.MarkOf(new([new(1)], UnixTimeMilliseconds: 1)).ChangeClusterMap).Map!;

        cluster.Call(map.Ranges.Last(range => range.Keyspace == cluster.Email).Group,
            IndexTable.CopyAll(recovered).Single());

        Assert.Equal(NodeErrorReason.IndexNotReady,
            ErrorOf(cluster.Send(VirtualBatch.Put("acct/1", User("zoe")))).Reason);
    }

    [Fact]
    public void An_index_is_rebuilt_after_a_recovery_that_has_lost_some_of_its_entries()
    {
        using var cluster = new IndexedCluster(seed: 9, isApart: true);
        var (world, survivor) = (cluster.World, cluster.World.Nodes[2]);
        cluster.AwaitBuild("email");
        foreach (var group in world.Map.Groups) cluster.Lead(group.Id, 0);
        var behind = world.Map.Ranges.Last(range => range.Keyspace == cluster.Email).Group;
        world.Network.Filter = (_, to, frame) =>
        {
            foreach (var message in frame.Messages.Where(m => to == survivor.Id && m.GroupId == behind.Value).ToList())
                frame.Messages.Remove(message);
            return true;
        };
        cluster.Write("1", User("zoe"));
        world.RunFor(TimeSpan.FromMilliseconds(300));

        foreach (var node in world.Nodes.Take(2)) node.Crash();
        world.RunUntil(() => survivor.Node.Status().Replicas.All(replica => replica.Leader == NodeId.None),
            MovingCluster.Enough);
        var recovery = new QuorumRecovery([new(1), new(2)], UnixTimeMilliseconds: 1_800_000_000_000);
        foreach (var replica in survivor.Node.Status().Replicas)
            Assert.Null(world.Run(survivor.Node.TakeOverAsync(replica.Group, recovery)));

        world.RunUntil(() => survivor.Node.LedReplicas.Count() == world.Map.Groups.Count, MovingCluster.Enough);
        for (var reason = NodeErrorReason.IndexNotReady; reason != NodeErrorReason.UniqueViolation;)
        {
            Assert.Equal(NodeErrorReason.IndexNotReady, reason);
            reason = ErrorOf(cluster.Send(VirtualBatch.Put("acct/2", User("zoe")))).Reason;
        }
        Assert.Equal(IndexState.Ready, cluster.AwaitBuild("email").State);
        Assert.Equal("1", cluster.QueryAll(By("email", "zoe")));
    }
}
