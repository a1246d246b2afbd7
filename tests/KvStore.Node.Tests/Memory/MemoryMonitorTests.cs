using KvStore.Node.Memory;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Memory;

public sealed class MemoryMonitorTests : ITimeSource
{
    private readonly DrivenGauge _gauge = new();
    private readonly MemoryPressure _pressure = new(new NodeId(1));
    private MemoryMonitor _monitor;
    private long _indexBytes = 100 << 20, _spareBytes, _stateBytes;

    public MemoryMonitorTests() => _monitor = MonitorOf(MemoryPlan.For(_gauge.LimitBytes));

    public MonotonicTime Now { get; private set; }

    [Theory, InlineData(0.73, 0), InlineData(0.75, 1), InlineData(0.85, 2), InlineData(0.93, 3)]
    public void The_level_follows_the_live_data(double live, int level)
    {
        _gauge.Live = live;
        RunFor(1);
        Assert.Equal((MemoryLevel)level, _pressure.Level);
        _gauge.Live = 0.5;
        RunFor(1);
        Assert.Equal(MemoryLevel.Normal, _pressure.Level);
    }

    [Theory, InlineData(0.5, 1_593_835), InlineData(0.82, 251_658), InlineData(0.95, 1000)]
    public void The_free_memory_limits_the_keys_of_one_deletion(double live, int keys)
    {
        _gauge.Live = live;
        RunFor(1);
        Assert.Equal(keys, DeletionAdmission.KeysFor(_pressure.FreeBytes));
    }

    [Theory, InlineData(100, 1), InlineData(200, 2), InlineData(2000, 2)]
    public void The_levels_leave_room_for_the_largest_record(long copyMebibytes, int level)
    {
        _monitor = MonitorOf(MemoryPlan.For(_gauge.LimitBytes) with { RecordCopyBytes = copyMebibytes << 20 });
        _gauge.Live = 0.75;
        RunFor(1);
        Assert.Equal((MemoryLevel)level, _pressure.Level);
    }

    [Fact]
    public void A_node_whose_state_has_grown_until_it_is_full_can_still_copy_that_state()
    {
        for (_gauge.Live = 0.75; _pressure.Level != MemoryLevel.Full; RunFor(1))
            (_gauge.Live, _stateBytes) = (_gauge.Live + 0.002, _stateBytes + _gauge.LimitBytes / 500);

        Assert.True(new MemoryPressure(new NodeId(1)) { Gauge = _gauge }.HasRoomToCopy(_stateBytes * 19 / 20));
    }

    [Fact]
    public void Garbage_is_collected_and_raises_no_level()
    {
        (_gauge.Live, _gauge.Garbage) = (0.3, 0.65);
        RunFor(3600);
        Assert.Equal((MemoryLevel.Normal, 1), (_pressure.Level, _gauge.Collections));
    }

    [Fact]
    public void Live_data_just_below_a_threshold_causes_no_series_of_collections()
    {
        _gauge.Live = 0.699;
        for (var i = 0; i < 100; i++)
        {
            _gauge.Garbage += 0.001;
            _monitor.Run();
        }
        Assert.Equal(2, _gauge.Collections);
    }

    [Fact]
    public void An_idle_node_notices_that_its_data_has_become_garbage()
    {
        _gauge.Live = 0.85;
        RunFor(3600);
        (_gauge.Live, _gauge.Garbage) = (0.2, 0.65);
        RunFor(5);
        Assert.Equal(MemoryLevel.Normal, _pressure.Level);
    }

    [Theory, InlineData(0.80, 0), InlineData(0.85, 1), InlineData(0.87, 2), InlineData(0.93, 3)]
    public void Memory_that_the_index_has_freed_admits_writes_unless_the_limit_is_close(double live, int level)
    {
        _gauge.Live = live;
        RunFor(1);
        _spareBytes = _gauge.LimitBytes / 2;
        RunFor(1);
        Assert.Equal((MemoryLevel)level, _pressure.Level);
    }

    [Fact]
    public void An_embedded_node_holds_its_own_data_to_its_limit()
    {
        _monitor = MonitorOf(MemoryPlan.For(256 << 20) with { IsPartOfProcess = true });
        _gauge.Live = 0.6;
        RunFor(1);
        Assert.Equal((MemoryLevel.Normal, _indexBytes), (_pressure.Level, _monitor.Report().UsedBytes));
        _indexBytes = 210 << 20;
        RunFor(1);
        Assert.Equal((MemoryLevel.NearlyFull, 0), (_pressure.Level, _gauge.Collections));
    }

    [Fact]
    public void The_uses_add_up_to_the_resident_memory()
    {
        _gauge.Live = 0.25;
        Assert.Equal([new("index", 100 << 20), new("calls", 0), new("other", 156 << 20)],
            _monitor.Report().Uses);
    }

    private MemoryMonitor MonitorOf(MemoryPlan plan) => new(_gauge, plan, _pressure, () => [new("index", _indexBytes)],
        () => _spareBytes, this, new NodeFailure(NullLogger.Instance), NullLogger.Instance)
        { LargestStateBytes = () => _stateBytes };

    private void RunFor(int seconds)
    {
        for (var end = Now + TimeSpan.FromSeconds(seconds); Now < end;) Now = _monitor.Run()!.Value;
    }
}
