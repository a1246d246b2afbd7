using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Cluster;

/// <summary>The recovery of a cluster that has lost every replica of one group.</summary>
public sealed class LostGroupRecoveryTests : IDisposable
{
    private readonly MovingCluster _cluster = new(seed: 1, nodes: 7);
    private readonly GroupId _group;

    public LostGroupRecoveryTests()
    {
        _group = GroupChanges.NextId(World.Map);
        // Choose three nodes for the new group such that losing them leaves every other group at least one replica.
        var nodes = Enumerable.Range(1, 5).Select(first => (ulong[])[(ulong)first, 6, 7]).First(
            lost => World.Map.Groups.All(group => group.Replicas.Any(replica => !lost.Contains(replica.Node.Value))));
        MemberTests.Change(World, new ChangeClusterMap
        {
            AddGroup = new() { GroupId = _group.Value, Nodes = { nodes } },
        });
        World.RunUntil(() => World.Up.All(node => node.Node.Map!.Find(_group) is not null), MovingCluster.Enough);
        World.Put("d", "old");
    }

    private VirtualCluster World => _cluster.World;

    public void Dispose() => _cluster.Dispose();

    /// <summary>
    /// Before the group is lost, it holds a range for a while and changes its membership. The replica that the recovery
    /// creates must inherit neither.
    /// </summary>
    [Theory, InlineData(0), InlineData(3), InlineData(10), InlineData(30)]
    public void A_group_without_ranges_starts_again_empty(int millisecondsUntilCrash)
    {
        var home = World.RangeOf("d").Group;
        var first = World.Map.Find(_group)!.Replicas[0].Id;
        MemberTests.Change(World,
            new ChangeClusterMap { ReseedReplica = new() { GroupId = _group.Value, ReplicaId = first.Value } });
        World.RunUntil(
            () => World.Map.Find(_group) is { Replicas.Count: 3, Wanted.Count: 0, ConfigurationIndex: > 2 },
            MovingCluster.Enough);
        var lostLease = GrantLease();
        MoveThereAndBack(home);
        var (survivor, mark) = LoseGroup();

        if (millisecondsUntilCrash > 0)
        {
            _ = survivor.Node.TakeOverAsync(_group, mark);
            World.RunFor(TimeSpan.FromMilliseconds(millisecondsUntilCrash));
            survivor.Crash();
            survivor.Start();
            World.RunFor(TimeSpan.FromSeconds(3));
        }
        // Call TakeOverAsync up to twice, because the first call may only create the replica.
        for (var call = 0; call < 2 && World.LeaderOf(_group) is null; call++)
        {
            var takeOver = survivor.Node.TakeOverAsync(_group, mark);
            World.RunFor(TimeSpan.FromSeconds(2));
            if (!takeOver.IsFaulted) Assert.Null(World.Run(takeOver));
            else Assert.Contains("still creating", takeOver.Exception.Message, StringComparison.Ordinal);
        }

        World.RunUntil(
            () => World.Map.Find(_group) is { Replicas.Count: 3, Wanted.Count: 0 } group
                && group.Replicas.All(replica => !mark.LostNodes.Contains(replica.Node))
                && World.StatusOf(survivor, _group).Reconciliation is null,
            MovingCluster.Enough, () => $"{string.Join(", ", World.Map.Find(_group)!.Replicas)}");
        Assert.Empty(survivor.Node.Reads.Applied(_group).All);
        Assert.Equal("the group still has a quorum of voters", World.Run(survivor.Node.TakeOverAsync(_group, mark)));
        Assert.True(GrantLease() > lostLease);
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("d", target: _group)));
        Assert.Equal("old", World.Get("d"));
    }

    [Fact]
    public void Two_nodes_do_not_both_start_the_group()
    {
        var (survivor, mark) = LoseGroup();
        _ = survivor.Node.TakeOverAsync(_group, mark);
        World.RunUntil(() => World.Map.Find(_group)!.Wanted.Count > 0, MovingCluster.Enough);

        var second = Assert.Throws<NodeException>(() => World.Run(World.Up.First().Node.TakeOverAsync(_group, mark)));

        Assert.StartsWith($"node {survivor.Id} has the newest replica", second.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_restart_can_be_retried_after_an_election_of_the_meta_group()
    {
        var (_, mark) = LoseGroup();
        var survivor = World.WaitForLeaderOf(GroupId.Meta);
        var stopped = World.Up.Except([survivor]).ToList();
        foreach (var node in stopped) node.Crash();
        World.RunFor(TimeSpan.FromSeconds(3));

        var refusal = Assert.Throws<NodeException>(() => World.Run(survivor.Node.TakeOverAsync(_group, mark)));

        Assert.Equal(NodeErrorCode.Unavailable, refusal.Error.Code);
        Assert.Contains("until the meta group has a leader", refusal.Message, StringComparison.Ordinal);
        foreach (var node in stopped) node.Start();
        World.RunFor(TimeSpan.FromSeconds(3));
        Abandon(survivor, mark);
    }

    [Fact]
    public void A_group_with_ranges_does_not_start_again_empty()
    {
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("d", target: _group)));
        var (survivor, mark) = LoseGroup();

        Assert.Equal("this node has no replica of the group", World.Run(survivor.Node.TakeOverAsync(_group, mark)));
        Assert.Empty(World.Map.Find(_group)!.Wanted);
    }

    [Theory, InlineData(0), InlineData(1), InlineData(5)]
    public void Abandoned_ranges_start_again_empty_above_their_lost_revisions(int millisecondsUntilCrash)
    {
        World.Put("x", "kept");
        string[] keys = ["f", "e"];
        foreach (var key in keys) Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin(key, key, _group)));
        var lost = keys.Max(key => World.Put(key, "lost").Revision);
        var (survivor, mark) = LoseGroup();

        Assert.NotNull(World.Run(survivor.Node.TakeOverAsync(_group, mark, "etcd")));
        for (var call = 0; call < 2; call++)
        {
            _ = survivor.Node.TakeOverAsync(_group, mark, "default");
            World.RunFor(call == 0 ? TimeSpan.FromSeconds(2) : TimeSpan.FromMilliseconds(millisecondsUntilCrash));
        }
        survivor.Crash();
        survivor.Start();
        World.RunFor(TimeSpan.FromSeconds(3));
        Abandon(survivor, mark);

        Assert.Equal(("old", "kept"), (World.Get("d"), World.Get("x")));
        Assert.All(keys, key => Assert.Null(World.Get(key)));
        Assert.All(keys, key => Assert.True(World.Put(key, "new").Revision > lost));
    }

    [Fact]
    public void A_transaction_of_an_abandoned_coordinator_releases_its_keys_and_is_reported()
    {
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("d", target: _group)));
        var other = World.RangeOf("x").Group;
        _cluster.Lead(_group, 6);
        _cluster.Lead(other, (int)World.Map.Find(other)!.Voters.Min(voter => voter.Node.Value) - 1);
        _cluster.Drop(command => command.FinishPart is not null || command.ResolvePart is not null);
        var transaction = Txn.Of(Txn.Put("d", "torn"), Txn.Put("x", "torn"));
        transaction.AcrossRanges = true;
        World.Run(_cluster.SendAsync("d", new Command { Transaction = transaction }));
        var (survivor, mark) = LoseGroup();
        _cluster.DropNothing();

        Abandon(survivor, mark);

        World.RunUntil(() => World.StatusOf(World.WaitForLeaderOf(other), other).TornTransactions.Count == 1,
            MovingCluster.Enough);
        Assert.Null(World.Get("x"));
        World.Put("x", "new");
    }

    /// <summary>
    /// One of the two groups of a hand-off is lost. The keys survive unless the source group is lost while they are
    /// still being copied.
    /// </summary>
    [Theory]
    [InlineData(true, HandOffPhase.Copying, null)]
    [InlineData(true, HandOffPhase.Committed, "old")]
    [InlineData(false, HandOffPhase.Copying, "old")]
    [InlineData(false, HandOffPhase.Committed, "old")]
    public void A_hand_off_of_an_abandoned_group_ends(bool isSource, HandOffPhase phase, string? expected)
    {
        var home = World.RangeOf("d").Group;
        if (isSource) Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("d", target: _group)));
        _cluster.Lead(_group, 6);
        _cluster.Lead(home, (int)World.Map.Find(home)!.Voters.Min(voter => voter.Node.Value) - 1);
        _cluster.Drop(step =>
            phase == HandOffPhase.Copying ? step.HandOffStep?.Seal is not null : step.HandOffStep?.Finish is not null);
        var handOff = _cluster.Begin("d", target: isSource ? home : _group);
        World.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(phase, World.Map.HandOffOf(_group)!.Phase);
        var (survivor, mark) = LoseGroup();
        _cluster.DropNothing();

        Abandon(survivor, mark);

        Assert.Equal(phase == HandOffPhase.Copying ? HandOffPhase.Aborted : phase, _cluster.End(handOff));
        Assert.Equal(expected, World.Get("d"));
        World.Put("d", "new");
        Assert.Equal("new", World.Get("d"));
    }

    private void Abandon(VirtualNode survivor, QuorumRecovery mark)
    {
        // Call TakeOverAsync up to twice, because the first call may only create the replica.
        for (var call = 0; call < 2 && World.LeaderOf(_group) is null; call++)
        {
            _ = survivor.Node.TakeOverAsync(_group, mark, "default");
            World.RunFor(TimeSpan.FromSeconds(2));
        }
        Assert.NotNull(World.LeaderOf(_group));
    }

    private void MoveThereAndBack(GroupId home)
    {
        foreach (var target in (GroupId[])[_group, home])
            Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("d", target: target)));
    }

    /// <summary>Crashes the group's nodes, and recovers the other groups that have lost their quorum.</summary>
    private (VirtualNode Survivor, QuorumRecovery Mark) LoseGroup()
    {
        var map = World.Map;
        var mark = new QuorumRecovery([.. map.Find(_group)!.Replicas.Select(replica => replica.Node)],
            World.WallClock.ToUnixTimeMilliseconds());
        foreach (var node in mark.LostNodes) World.MachineOf(node).Crash();
        World.RunFor(TimeSpan.FromSeconds(3));
        foreach (var group in map.Groups.Where(group => group.Id != _group && World.LeaderOf(group.Id) is null))
        {
            var newest = group.Replicas.Where(replica => replica.Kind == ReplicaKind.Voter)
                .Select(replica => World.MachineOf(replica.Node)).Where(node => node.IsUp)
                .MaxBy(node => World.StatusOf(node, group.Id).Last)!;
            Assert.Null(World.Run(newest.Node.TakeOverAsync(group.Id, mark)));
            World.RunFor(TimeSpan.FromSeconds(2));
        }
        return (World.Up.Last(), mark);
    }

    private long GrantLease()
    {
        var granted = new TaskCompletionSource<long>();
        World.WaitForLeaderOf(_group).Node.Writes.Propose(_group,
            new GroupCommand { GrantLease = new() { TimeToLiveUs = 60_000_000 } }, World.SoonEnough,
            Calls.CallRetry.UntilAnswered, (_, result, _) => granted.SetResult(result.Number));
        return World.Run(granted.Task);
    }
}
