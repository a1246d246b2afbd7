using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

/// <summary>The replicas of a group take turns at reclaiming space.</summary>
public sealed class SweepPaceTests : IDisposable
{
    private const long ReserveBytes = 16 << 20;
    private static readonly TimeSpan StepTime = TimeSpan.FromMilliseconds(100), Round = TimeSpan.FromSeconds(6);

    private readonly VirtualCluster _cluster = new(1)
    {
        Configure = static options => options with
        {
            DataGroups = 1, DiskReserveBytes = ReserveBytes, CheckpointLogBytes = 8 << 10, HistoryRevisionsKept = 20,
        },
    };

    private readonly List<Store> _stores = [];
    private readonly List<(NodeId Node, MonotonicTime At)> _steps = [];

    public SweepPaceTests()
    {
        foreach (var node in _cluster.Nodes)
        {
            node.RecordStores = inner => new WrappedRecordStores(directory =>
            {
                if (!directory.Contains("/groups/1/", StringComparison.Ordinal)) return inner.Open(directory);
                _stores.Add(new Store(inner.Open(directory), node, this));
                return _stores[^1];
            });
            node.Start();
        }
        _cluster.WaitUntilReady();
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Under_writes_no_two_replicas_reclaim_at_once_and_each_rests_between_its_steps()
    {
        BeginEndlessSweeps(_stores);

        RunRound(writes: true);

        Assert.All(_cluster.Nodes, node => Assert.InRange(_steps.Count(step => step.Node == node.Id), 8, 12));
        Assert.All(_steps.Zip(_steps.Skip(1)), pair => Assert.True(pair.Second.At - pair.First.At >= StepTime));
    }

    [Fact]
    public void No_replica_waits_for_a_node_that_is_down_or_for_a_wrong_clock()
    {
        BeginEndlessSweeps(_stores);
        _cluster.Nodes.First(node => !node.Node.Leads(new GroupId(1))).Kill();
        _cluster.Up.First().WallClockError = TimeSpan.FromMinutes(-7.05);

        RunRound(writes: true);

        Assert.All(_cluster.Up, node => Assert.InRange(_steps.Count(step => step.Node == node.Id), 5, 12));
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_node_with_a_nearly_full_disk_or_without_writes_does_not_wait(bool isScarce)
    {
        var disk = _stores[0].Node.Disk;
        BeginEndlessSweeps(_stores[..1]);
        if (isScarce) disk.CapacityBytes = disk.UsedBytes + ReserveBytes * 3 / 2;

        RunRound(writes: isScarce);

        Assert.InRange(_steps.Count, 45, 61);
    }

    [Fact]
    public void A_replica_that_never_gets_a_turn_keeps_its_log_within_twice_its_live_records()
    {
        const int keys = 400, history = 40, recordBytes = 1100;
        var largest = 0L;
        for (var i = 0; i < 4 * keys; i++)
        {
            // All wall clocks stay at the very end of a turn.
            foreach (var node in _cluster.Nodes)
                node.WallClockError = DateTimeOffset.UnixEpoch.AddSeconds(1.8) - _cluster.WallClock;
            _cluster.Put($"a{i % keys}", new string('x', 1000));
            _cluster.RunFor(TimeSpan.FromMilliseconds(10));
            largest = Math.Max(largest, _stores.Max(store => store.LogBytes));
        }

        Assert.InRange(largest, keys * recordBytes, 2 * (keys + history) * recordBytes);
    }

    private void BeginEndlessSweeps(List<Store> stores)
    {
        foreach (var store in stores) store.IsEndless = true;
        _cluster.Put("a", new string('x', 10_000));
        RunRound(writes: true);
    }

    private void RunRound(bool writes)
    {
        _steps.Clear();
        var (leader, range) = (_cluster.WaitForLeaderOf(new GroupId(1)), _cluster.RangeOf("a"));
        for (var delay = TimeSpan.Zero; writes && delay < Round; delay += StepTime / 4)
            _cluster.Clock.After(delay, () => _ = _cluster.Propose(leader, range, TestBatch.Put("a", "1")));
        _cluster.RunFor(Round);
    }

    private sealed class Store(IRecordStore inner, VirtualNode node, SweepPaceTests test)
        : ForwardingRecordStore(inner), IRecordStore
    {
        public VirtualNode Node => node;

        /// <summary>Whether the store reports a huge log, from which its steps free nothing.</summary>
        public bool IsEndless { get; set; }

        public long ReclaimBytesMin => 1 << 10;

        public override long LogBytes => IsEndless ? 1L << 40 : base.LogBytes;

        public override ReclaimStep? Reclaim(long until, IsLive isLive)
        {
            if (!IsEndless) return base.Reclaim(until, isLive);
            test._steps.Add((node.Id, test._cluster.Clock.Now));
            test._cluster.RunAside(StepTime, node.Life);
            return new ReclaimStep(DroppedBytes: 0, HasEmptiedFile: false);
        }
    }
}
