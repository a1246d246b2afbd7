using System.Text;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Tests.Cluster;

/// <summary>A leader stops serving lease reads as soon as it can detect that its clock is unreliable.</summary>
public sealed class ClockTests : IDisposable
{
    /// <summary>Long enough for several rounds of heartbeats.</summary>
    private static readonly TimeSpan Some = TimeSpan.FromSeconds(1);

    private readonly VirtualCluster _cluster = VirtualCluster.Started(1, configure: VirtualCluster.WithLeaseReads);
    private readonly KvStore.StateMachine.Placement.RangeDescriptor _range;
    private readonly VirtualNode _leader;

    public ClockTests()
    {
        _cluster.Put("apple", "red");
        _range = _cluster.RangeOf("apple");
        _leader = _cluster.WaitForLeaderOf(_range.Group);
        Assert.True(AnswersByLease(_leader));
    }

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(-100_000)]
    [InlineData(-400_000)]
    public void A_slow_clock_ends_lease_reads_before_they_are_stale(long rate)
    {
        _leader.Clock.SetRate(NodeClock.TrueRate + rate);
        _cluster.RunFor(Some);
        Assert.False(AnswersByLease(_leader));

        _cluster.Network.Isolate(_leader.Id, _cluster.Nodes.Select(node => node.Id));
        _cluster.RunUntil(() => _cluster.Nodes.Any(node => node != _leader && node.Node.Leads(_range.Group)),
            TimeSpan.FromSeconds(10));
        _cluster.Run(
            _cluster.Propose(_cluster.Nodes.First(node => node != _leader && node.Node.Leads(_range.Group)), _range,
                VirtualBatch.Put("apple", "green")));
        Assert.False(AnswersByLease(_leader));
    }

    [Fact]
    public void Clocks_within_the_bound_end_none()
    {
        foreach (var node in _cluster.Nodes)
            node.Clock.SetRate(NodeClock.TrueRate + (node == _leader ? -25_000 : 25_000));
        _cluster.RunFor(10 * Some);
        Assert.True(AnswersByLease(_leader));
        _leader.Freeze(TimeSpan.FromMilliseconds(300));
        _cluster.RunFor(Some);
        Assert.True(AnswersByLease(_cluster.WaitForLeaderOf(_range.Group)));
    }

    [Theory]
    [InlineData(60)]
    [InlineData(5000)]
    public void A_machine_that_was_suspended_gives_no_stale_answer_once_it_has_heard_of_another(int milliseconds)
    {
        _leader.Suspend(TimeSpan.FromMilliseconds(milliseconds));
        _cluster.RunFor(TimeSpan.FromMilliseconds(milliseconds) + Some);
        // If another node has become leader, it transfers the leadership back, so that the test can check again for
        // stale reads.
        _cluster.RunUntil(() => _cluster.Nodes.Any(node => node.Node.Leads(_range.Group)), TimeSpan.FromSeconds(10));
        if (!_leader.Node.Leads(_range.Group))
            Assert.True(_cluster.WaitForLeaderOf(_range.Group).Node.TransferLeadership(_range.Group, _leader.Id));
        _cluster.RunUntil(() => _leader.Node.Leads(_range.Group), TimeSpan.FromSeconds(10));
        _cluster.RunFor(Some);
        Assert.False(AnswersByLease(_leader));
        Assert.Equal("red", _cluster.Get("apple", at: _leader));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(60)]
    public void By_default_a_leader_that_resumes_alone_gives_no_stale_answer(int seconds)
    {
        using var cluster = VirtualCluster.Started(2);
        cluster.Put("apple", "red");
        var old = cluster.WaitForLeaderOf(_range.Group);
        var others = cluster.Nodes.Where(node => node != old).ToList();

        cluster.Network.Isolate(old.Id, others.Select(node => node.Id));
        old.Suspend(TimeSpan.FromSeconds(seconds));
        cluster.RunUntil(() => others.Exists(node => node.Node.Leads(_range.Group)), TimeSpan.FromSeconds(2));
        var next = others.Single(node => node.Node.Leads(_range.Group));
        cluster.Run(cluster.Propose(next, _range, VirtualBatch.Put("apple", "green")));
        cluster.RunUntil(() => !old.IsFrozen, TimeSpan.FromSeconds(seconds));

        Assert.Throws<NodeException>(() => cluster.Get("apple", at: old));
    }

    [Fact]
    public void By_default_every_read_asks_a_quorum()
    {
        using var cluster = VirtualCluster.Started(2);
        cluster.Put("apple", "red");
        var leader = cluster.WaitForLeaderOf(_range.Group);
        Assert.False(AnswersByLease(leader));
        Assert.Equal("red", cluster.Get("apple", at: leader));
    }

    /// <summary>A lease read completes synchronously, without any message to other nodes.</summary>
    private bool AnswersByLease(VirtualNode node) => node.Node.Reads.GetAsync(
        new GetQuery(new RangeRoute(_range.Id, _range.Epoch), Encoding.UTF8.GetBytes("apple"),
            ReadConsistency.Linearizable, default, null), CancellationToken.None).IsCompletedSuccessfully;
}
