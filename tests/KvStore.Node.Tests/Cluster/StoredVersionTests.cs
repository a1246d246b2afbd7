using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Starts nodes on the data of a cluster version that this release does not serve.</summary>
public sealed class StoredVersionTests : IDisposable
{
    private const long ReserveBytes = 16 << 20;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly VirtualCluster _cluster = VirtualCluster.Started(1, nodes: 3,
        options => options with { DataGroups = 1, DiskReserveBytes = ReserveBytes });

    public StoredVersionTests() => _cluster.Put("key", "stored");

    public enum RaiseStage { Appended, AppliedByOneNode }

    public static TheoryData<uint> OlderVersions =>
        [.. Enumerable.Range(1, (int)ClusterVersions.Minimum - 1).Select(version => (uint)version)];

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_node_refuses_the_data_of_a_newer_cluster_version()
    {
        _cluster.StopAt(ClusterVersions.Newest + 1);

        Assert.Contains($"has cluster version {ClusterVersions.Newest + 1}",
            Assert.Throws<NodeStartException>(_cluster.Nodes[0].Start).Message, StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(OlderVersions))]
    public void A_quorum_raises_an_older_version_and_a_missing_node_follows_later(uint version)
    {
        _cluster.StopAt(version);

        Start(_cluster.Nodes.Skip(1));
        WaitUntilRaised();
        _cluster.PutUntilAcknowledged("other", "written");

        _cluster.Nodes[0].Start();
        AssertServed();
    }

    [Theory]
    [InlineData(RaiseStage.Appended, false), InlineData(RaiseStage.Appended, true)]
    [InlineData(RaiseStage.AppliedByOneNode, false), InlineData(RaiseStage.AppliedByOneNode, true)]
    public void The_raise_survives_a_crash(RaiseStage stage, bool crashesAll)
    {
        _cluster.StopAt(ClusterVersions.First);
        Start(_cluster.Nodes);
        // The raise follows the first entry of the new leader.
        var raise = _cluster.Nodes.Max(LastMetaIndexOf) + 2;
        _cluster.RunUntil(() => _cluster.Nodes.Any(
            node => stage == RaiseStage.Appended ? LastMetaIndexOf(node) >= raise : IsRaised(node)), Limit);
        Assert.False(_cluster.Nodes.All(IsRaised));

        IReadOnlyList<VirtualNode> crashed = crashesAll ? _cluster.Nodes : [_cluster.LeaderOf(GroupId.Meta)!];
        foreach (var node in crashed) node.Crash();
        if (!crashesAll) WaitUntilRaised();

        Start(crashed);
        AssertServed();
    }

    [Fact]
    public void Before_the_raise_a_leader_is_unready_and_appends_no_proposal()
    {
        var range = _cluster.RangeOf("key");
        _cluster.StopAt(ClusterVersions.Minimum - 1);
        _cluster.Network.Filter = (_, _, frame) => DropMetaMessages(frame);
        Start(_cluster.Nodes);
        var leader = _cluster.WaitForLeaderOf(range.Group);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        var last = _cluster.StatusOf(leader, range.Group).Last;

        var write = _cluster.Propose(leader, range, VirtualBatch.Put("key", "early"));
        var refusal = Assert.Throws<NodeException>(() => _cluster.Run(write)).Error;
        var session = new TaskCompletionSource<NodeError?>();
        leader.Node.Writes.OpenSession(range.Group, _cluster.SoonEnough, (_, error) => session.SetResult(error));

        Assert.Equal((NodeErrorCode.Unavailable, false), (refusal.Code, refusal.OutcomeUnknown));
        Assert.Equal(refusal, _cluster.Run(session.Task));
        Assert.Equal(refusal.Message, leader.Node.NotReadyReason);
        Assert.Equal(last, _cluster.StatusOf(leader, range.Group).Last);

        _cluster.Network.Filter = null;
        AssertServed();
    }

    [Fact]
    public void A_leader_that_misses_the_raise_hands_its_group_to_a_node_that_can_serve_it()
    {
        var group = _cluster.RangeOf("key").Group;
        _cluster.StopAt(ClusterVersions.Minimum - 1);
        _cluster.Network.Filter = (_, _, frame) => DropMetaMessages(frame);
        Start(_cluster.Nodes);
        var behind = _cluster.WaitForLeaderOf(group);

        _cluster.Network.Filter = (from, to, frame) =>
            (from != behind.Id && to != behind.Id) || DropMetaMessages(frame);
        _cluster.RunUntil(() => _cluster.LeaderOf(group) is { } leader && IsRaised(leader), Limit);

        Assert.False(IsRaised(behind));
    }

    [Fact]
    public void A_recovery_raises_the_version_without_a_quorum()
    {
        _cluster.StopAt(ClusterVersions.First);
        var survivor = _cluster.Nodes[0];
        survivor.Start();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.False(IsRaised(survivor));

        var recovery = new QuorumRecovery([new(2), new(3)], _cluster.WallClock.ToUnixTimeMilliseconds());
        Assert.Null(_cluster.Run(survivor.Node.TakeOverAsync(GroupId.Meta, recovery)));
        WaitUntilRaised();
        Assert.Null(_cluster.Run(survivor.Node.TakeOverAsync(_cluster.RangeOf("key").Group, recovery)));

        _cluster.RunUntil(() => survivor.Node.NotReadyReason is null, Limit, () => survivor.Node.NotReadyReason!);
        Assert.Single(_cluster.Map.Recoveries);
        Assert.Equal("stored", _cluster.Get("key"));
    }

    [Fact]
    public void Nearly_full_disks_do_not_prevent_the_raise()
    {
        _cluster.StopAt(ClusterVersions.Minimum - 1);
        Start(_cluster.Nodes);
        foreach (var node in _cluster.Nodes) node.Disk.CapacityBytes = node.Disk.UsedBytes + ReserveBytes * 3 / 4;

        WaitUntilRaised();

        Assert.NotEqual(NodeId.None, _cluster.LeaderOf(GroupId.Meta)!.Node.View.Find(GroupId.Meta)!.FullNode);
    }

    private static void Start(IEnumerable<VirtualNode> nodes)
    {
        foreach (var node in nodes) node.Start();
    }

    /// <summary>Removes the meta group's messages, which share their frames with those of other groups.</summary>
    private static bool DropMetaMessages(PeerFrame frame)
    {
        foreach (var message in frame.Messages.Where(each => each.GroupId == GroupId.Meta.Value).ToList())
            frame.Messages.Remove(message);
        return true;
    }

    private static bool IsRaised(VirtualNode node) => node.Node.Map?.ClusterVersion == ClusterVersions.Minimum;

    private ulong LastMetaIndexOf(VirtualNode node) => _cluster.StatusOf(node, GroupId.Meta).Last.Value;

    private void WaitUntilRaised() => _cluster.RunUntil(() => _cluster.Up.All(IsRaised), Limit);

    private void AssertServed()
    {
        _cluster.WaitUntilReady();
        _cluster.WaitUntilConverged(GroupId.Meta);

        Assert.All(_cluster.Nodes, node => Assert.True(IsRaised(node)));
        Assert.Equal("stored", _cluster.Get("key"));
    }
}
