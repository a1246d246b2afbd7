using KvStore.Node.Memory;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Caching;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Node.Tests.Memory;

/// <summary>The record cache uses only the memory that the rest of a node leaves free.</summary>
public sealed class CacheMemoryTests : ITimeSource, IDisposable
{
    private const long LimitBytes = 32 << 20;

    private readonly RecordCache _cache = new(LimitBytes / 2);
    private readonly DrivenGauge _gauge;
    private readonly MemoryPressure _pressure;

    public CacheMemoryTests()
    {
        _gauge = new DrivenGauge { LimitBytes = LimitBytes, Cache = _cache };
        _pressure = new MemoryPressure(new NodeId(1)) { Gauge = _gauge, Cache = _cache };
        var (store, value) = (_cache.OpenStore(), new byte[4000]);
        var record = new byte[StoredRecord.BytesOf(0, value.Length)];
        for (ulong revision = 1; revision <= 5000; revision++)
        {
            var id = new RecordId(new RangeIncarnation(1), new Revision(revision), 0);
            StoredRecord.Write(record, id, default, RecordKind.Value, [], value, 0);
            _cache.AddMissed(new CacheKey(store, id), record);
        }
    }

    public MonotonicTime Now => default;

    public void Dispose() => _cache.Dispose();

    [Theory, InlineData(0.1, 0.45, 0.5), InlineData(0.45, 0.25, 0.3), InlineData(0.69, 0, 0.06)]
    public void The_cache_shrinks_instead_of_raising_the_memory_level(double live, double cacheMin, double cacheMax)
    {
        _gauge.Live = live;
        Sample(MemoryPlan.For(LimitBytes), indexBytes: 0);
        Assert.InRange((double)_cache.Bytes / LimitBytes, cacheMin, cacheMax);
        Assert.Equal((MemoryLevel.Normal, 0), (_pressure.Level, _gauge.Collections));
        Assert.Equal(0.88 - live, (double)_pressure.FreeBytes / LimitBytes, tolerance: 0.001);
    }

    [Fact]
    public void The_cache_of_an_embedded_node_stays_within_the_limit_of_that_node()
    {
        Sample(MemoryPlan.For(LimitBytes / 2) with { IsPartOfProcess = true }, indexBytes: LimitBytes / 8);
        Assert.InRange(_cache.Bytes, 0, LimitBytes / 4);
        Assert.Equal(MemoryLevel.Normal, _pressure.Level);
    }

    [Fact]
    public void The_cache_of_another_node_in_the_process_raises_no_level()
    {
        _gauge.Live = 0.3;
        var pressure = new MemoryPressure(new NodeId(2)) { Gauge = _gauge };
        Sample(MemoryPlan.For(LimitBytes), indexBytes: 0, pressure);
        Assert.Equal((MemoryLevel.Normal, 0), (pressure.Level, _gauge.Collections));
    }

    [Fact]
    public void The_cache_leaves_memory_to_other_programs_on_the_machine()
    {
        (_gauge.Live, _gauge.OtherPrograms) = (0.1, 0.35);
        Sample(MemoryPlan.For(LimitBytes), indexBytes: 0);
        Assert.InRange((double)_cache.Bytes / LimitBytes, 0.25, 0.3);
    }

    [Fact]
    public void A_large_copy_takes_its_memory_from_the_cache()
    {
        _gauge.Live = 0.25;
        Assert.True(_pressure.HasRoomToCopy(LimitBytes * 4 / 10));
        Assert.Equal(0, _gauge.Collections);
    }

    private void Sample(MemoryPlan plan, long indexBytes, MemoryPressure? pressure = null) =>
        new MemoryMonitor(_gauge, plan, pressure ?? _pressure,
            () => [new("index", indexBytes), new("cache", _cache.Bytes)], () => 0, this,
            new NodeFailure(NullLogger.Instance), NullLogger.Instance).Run();
}
