using System.Text;
using KvStore.Node.Tests.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

/// <summary>A scan that waits for other scans after it has pinned its revision stays linearizable.</summary>
public sealed class PacedScanTests : IDisposable
{
    private readonly MovingCluster _cluster = new(VirtualCluster.Started(1,
        configure: options => options with { DataGroups = 4, HistoryRevisionsKept = 100, LeaseReads = true }));
    private readonly RangeDescriptor _range;
    private readonly VirtualNode _leader;

    public PacedScanTests()
    {
        World.Put("apple", "red");
        _range = World.RangeOf("apple");
        _leader = World.WaitForLeaderOf(_range.Group);
    }

    private VirtualCluster World => _cluster.World;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void It_returns_its_revision_after_a_compaction_and_a_change_of_leader()
    {
        var pacer = new HeldPacer();
        var scan = Scan(pacer);
        for (var i = 0; i < 200; i++) World.Put("apple", "yellow");
        World.RunFor(TimeSpan.FromSeconds(1));
        ReplaceLeader();

        pacer.Release();

        var answer = World.Run(scan);
        Assert.Equal("red", Encoding.UTF8.GetString(answer.Values.Single().Value.Span));
        Assert.True(_leader.Node.CompactRevisionOf(_range.Id) > answer.Revision);
    }

    [Fact]
    public void It_is_refused_if_the_lease_may_have_expired_before_the_pin()
    {
        var pacer = new HeldPacer(beforeWait: ReplaceLeader);
        var scan = Scan(pacer);

        pacer.Release();

        Assert.Equal(NodeErrorCode.Unavailable, Assert.Throws<NodeException>(() => World.Run(scan)).Error.Code);
    }

    [Theory, InlineData(""), InlineData("a")]
    public void It_is_refused_if_its_keys_have_moved(string splitKey)
    {
        var pacer = new HeldPacer();
        var scan = Scan(pacer);
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin("apple", splitKey)));
        World.Put("apple", "green");
        _cluster.AssertOneOwner();

        pacer.Release();

        Assert.Equal(NodeErrorCode.EpochNotMatch, Assert.Throws<NodeException>(() => World.Run(scan)).Error.Code);
    }

    private Task<ScanAnswer> Scan(IReadPacer pacer) => _leader.Node.Scans.ScanAsync(
        new ScanQuery(MovingCluster.RouteOf(_range), default, default, Limit: 10, BytesMax: 1000,
            ScanContent.KeysAndValues, ScanOrder.Ascending, ScanResultKind.Records, ReadConsistency.Linearizable,
            default, At: null) { Pacer = pacer }, CancellationToken.None).AsTask();

    private void ReplaceLeader()
    {
        World.Network.Isolate(_leader.Id, World.Nodes.Select(node => node.Id));
        World.RunUntil(() => Successor() is not null, MovingCluster.Enough);
        World.Run(World.Propose(Successor()!, _range, VirtualBatch.Put("apple", "green")));

        VirtualNode? Successor() =>
            World.Nodes.FirstOrDefault(node => node != _leader && node.Node.Leads(_range.Group));
    }

    private sealed class HeldPacer(Action? beforeWait = null) : IReadPacer
    {
        private readonly TaskCompletionSource _released = new();

        public ValueTask AdvanceAsync(long bytes)
        {
            if (!_released.Task.IsCompleted) beforeWait?.Invoke();
            return new(_released.Task);
        }

        public void Release()
        {
            // Under the simulator's context, the storage engine would continue on a thread of the pool.
            var context = SynchronizationContext.Current;
            SynchronizationContext.SetSynchronizationContext(null);
            _released.SetResult();
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }
}
