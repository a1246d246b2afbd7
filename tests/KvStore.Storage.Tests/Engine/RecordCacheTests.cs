using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Caching;

namespace KvStore.Storage.Tests.Engine;

/// <summary>The eviction policy and the memory of the record cache, without a store.</summary>
public sealed class RecordCacheTests : IDisposable
{
    /// <summary>The cache holds about 4,500 records with values of 100 bytes.</summary>
    private const int CapacityBytes = 1 << 20;

    private readonly RecordCache _cache = new(CapacityBytes);
    private readonly uint _store;

    public RecordCacheTests() => _store = _cache.OpenStore();

    public void Dispose() => _cache.Dispose();

    [Fact]
    public void Memory_is_taken_as_the_cache_fills_and_is_given_back()
    {
        Assert.Equal(0, _cache.Bytes);
        Scan(1, 10);
        Assert.InRange(_cache.Bytes, 1, CapacityBytes / 32);
        Scan(1, 20_000);
        Assert.InRange(_cache.Bytes, CapacityBytes * 0.85, CapacityBytes);

        _cache.Trim(CapacityBytes * 3 / 4);
        Assert.InRange(_cache.Bytes, CapacityBytes / 2, CapacityBytes * 3 / 4);

        _cache.Dispose();
        _cache.Trim(CapacityBytes);
        Scan(1, 10);
        Assert.Equal(0, _cache.Bytes);
    }

    [Fact]
    public void A_large_scan_does_not_evict_hot_records()
    {
        Scan(1, 2000);
        Scan(1, 2000);
        for (var pass = 0; pass < 2; pass++) Scan(10_000, 50_000);
        Assert.Equal(0, Scan(1, 2000));
    }

    [Fact]
    public void Hot_records_stay_when_the_limit_falls_to_a_third()
    {
        Scan(1, 500);
        Scan(1, 500);
        Scan(10_000, 4000);
        _cache.Trim(CapacityBytes / 3);
        Assert.InRange(_cache.Bytes, 1, CapacityBytes / 3);
        Assert.Equal(0, Scan(1, 500));
    }

    [Fact]
    public void The_table_of_a_large_shard_grows_in_small_steps()
    {
        const int ShardBytes = 256 << 20, ChunkBytes = 4096;
        var shard = new CacheShard(ShardBytes, ChunkBytes);
        shard.Trim(ShardBytes);
        shard.OpenStore(_store);
        for (var revision = 1; revision <= 10_000; revision++)
        {
            var (key, before) = (new CacheKey(_store, IdOf(revision)), shard.Bytes);
            Assert.True(shard.Add(key, (uint)key.Hash, RecordOf(revision, 0)));
            Assert.InRange(shard.Bytes - before, 0, 2 * ChunkBytes);
        }

        shard.Trim(0);
    }

    [Fact]
    public void A_full_cache_asks_for_no_neighbors_and_evicts_nothing_for_them()
    {
        Assert.True(_cache.AddMissed(new CacheKey(_store, IdOf(1)), RecordOf(1, 100)));
        for (var each = 2; each < 10_000; each++)
            _cache.AddNeighbor(new CacheKey(_store, IdOf(each)), RecordOf(each, 100));
        Assert.Equal(0, Scan(1, 4000));
        Assert.False(_cache.AddMissed(new CacheKey(_store, IdOf(10_000)), RecordOf(10_000, 100)));
    }

    [Fact]
    public void Scanned_records_that_fit_replace_records_that_are_no_longer_read()
    {
        for (var pass = 0; pass < 5; pass++) Scan(1, 4400);
        for (var pass = 0; pass < 20; pass++) Scan(10_000, 3000);
        Assert.Equal(0, Scan(10_000, 3000));
    }

    [Fact]
    public void A_corrupt_or_misplaced_record_is_not_cached()
    {
        var flipped = RecordOf(1, 100);
        flipped[^1] ^= 1;
        _cache.AddMissed(new CacheKey(_store, IdOf(1)), flipped);
        _cache.AddMissed(new CacheKey(_store, IdOf(2)), RecordOf(3, 100));
        Assert.Equal((2, 0), (_cache.Misses, _cache.Bytes));
    }

    [Fact]
    public void The_entries_of_a_closed_store_are_freed_and_never_served_to_another()
    {
        var other = _cache.OpenStore();
        Scan(1, 3000);
        Assert.False(Read(other, 1, valueBytes: 7));
        _cache.CloseStore(_store);
        Scan(5000, 1000);
        for (var call = 0; call < 3; call++) _cache.Trim(CapacityBytes);
        Assert.InRange(_cache.Bytes, 1, CapacityBytes / 16);
        Assert.True(Read(other, 1, valueBytes: 7));
    }

    [Fact]
    public async Task Concurrent_readers_get_the_right_records_while_the_limit_changes()
    {
        await Task.WhenAll(Enumerable.Range(0, 4).Select(seed => Task.Run(() =>
        {
            var random = new Random(seed);
            for (var i = 0; i < 20_000; i++)
            {
                var revision = random.Next(1, random.Next(2, 8000));
                Read(_store, revision, revision % 100 == 0 ? 8 * revision : revision % 300);
                if (i % 1000 == 0) _cache.Trim(random.Next(2 * CapacityBytes));
                Assert.InRange(_cache.Bytes, 0, CapacityBytes);
            }
        })));
        Assert.Equal(80_000, _cache.Hits + _cache.Misses);
    }

    /// <returns>The number of misses.</returns>
    private int Scan(int first, int count) => Enumerable.Range(first, count).Count(each => !Read(_store, each, 100));

    /// <returns>Whether the record was cached.</returns>
    private bool Read(uint store, int revision, int valueBytes)
    {
        var (expected, found) = (RecordOf(revision, valueBytes), new byte[]?[1]);
        _cache.Find(store, [IdOf(revision)], found);
        if (found[0] is null) _cache.AddMissed(new CacheKey(store, IdOf(revision)), expected);
        else Assert.True(expected.AsSpan().SequenceEqual(found[0]));
        return found[0] is not null;
    }

    private static RecordId IdOf(int revision) => new(new RangeIncarnation(1), new Revision((ulong)revision), 0);

    private static byte[] RecordOf(int revision, int valueBytes)
    {
        var record = new byte[StoredRecord.BytesOf(3, valueBytes)];
        StoredRecord.Write(record, IdOf(revision), default, RecordKind.Value, "key"u8, new byte[valueBytes], 0);
        return record;
    }
}
