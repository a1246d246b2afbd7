using System.Text;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Caching;
using KvStore.Storage.Engine.Faster;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Reads through the record cache from a FASTER store whose memory holds only its newest records.</summary>
public sealed class CachedReadTests : IDisposable
{
    /// <summary>
    /// The records of the first <c>OldKeys</c> keys are always on disk, because the later records alone exceed the
    /// store's memory.
    /// </summary>
    private const int Keys = 2000, OldKeys = Keys / 2;

    private readonly StoreTwins _twins = new("faster") { NothingIsCached = true };
    private readonly RecordCache _cache = new(16 << 20);
    private GroupStore _store;
    private RangeStore _range;

    public CachedReadTests() => (_store, _range) = Fill("first", 'a');

    public void Dispose()
    {
        _store.Dispose();
        _cache.Dispose();
        _twins.Dispose();
    }

    [Theory, InlineData("get"), InlineData("async get"), InlineData("batch"), InlineData("scan"), InlineData("page")]
    public async Task An_old_record_is_read_from_its_file_only_once(string kind)
    {
        var expected = Enumerable.Range(0, OldKeys).Select(i => ValueOf(i, 'a')).ToList();
        Assert.Equal(expected, await ReadOldAsync(kind));
        Assert.Equal((0, OldKeys), (_cache.Hits, _cache.Misses));

        Assert.Equal(expected, await ReadOldAsync(kind));
        Assert.Equal((OldKeys, OldKeys), (_cache.Hits, _cache.Misses));
    }

    [Fact]
    public void The_search_in_memory_starts_no_disk_read()
    {
        var ids = Enumerable.Range(1, 4 * Keys)
            .Select(i => new RecordId(new RangeIncarnation(1), new Revision((ulong)i), 0)).ToArray();
        var records = new byte[]?[2];
        _twins.FileSystem.CreateDirectory(_twins.Directory);
        using (var store = _twins.Factory.Open(_twins.Directory))
        {
            foreach (var id in ids)
            {
                var record = new byte[StoredRecord.BytesOf(0, 200)];
                StoredRecord.Write(record, id, default, RecordKind.Value, [], new byte[200], 0);
                store.Append(id, record);
            }
            store.ReadResident([ids[0], ids[^1]], records);
        }
        // Closing the store waits for all pending reads, so the count of log reads is final.
        Assert.Equal((true, false, 0), (records[0] is null, records[1] is null, _twins.LogReads));
    }

    [Fact]
    public void Recent_records_and_replica_copies_bypass_the_cache()
    {
        Assert.Equal(ValueOf(Keys - 1, 'a'), GroupStoreTests.Get(_range, KeyOf(Keys - 1)));
        using var snapshot = _range.Snapshot(history: SnapshotHistory.All);
        Assert.Equal(Keys, snapshot.Records(Revision.Zero).Count());
        _range.Compact(_range.Revision);
        using var compacted = _range.Snapshot(history: SnapshotHistory.All);
        Assert.Equal(Keys, compacted.Records(Revision.Zero).Count());
        Assert.Equal((0, 0, 0), (_cache.Hits, _cache.Misses, _cache.Bytes));
    }

    [Fact]
    public void A_scan_combines_cached_recent_and_other_records()
    {
        for (var i = 0; i < OldKeys; i += 3) GroupStoreTests.Get(_range, KeyOf(i));
        for (var i = 1; i < 100; i += 3) GroupStoreTests.Put(_range, KeyOf(i), "new", (ulong)(Keys + i));
        using var snapshot = _range.Snapshot();
        Assert.Equal(Enumerable.Range(0, Keys).Select(i => i < 100 && i % 3 == 1 ? "new" : ValueOf(i, 'a')),
            snapshot.Scan(default, default).Select(Text));
    }

    [Fact]
    public void A_store_that_replaces_another_gets_none_of_its_records()
    {
        GroupStoreTests.Get(_range, KeyOf(0));
        _store.Dispose();
        _cache.Trim(long.MaxValue);
        Assert.Equal((1, 0), (_cache.Misses, _cache.Bytes));

        (_store, _range) = Fill("second", 'b');
        Assert.Equal(ValueOf(0, 'b'), GroupStoreTests.Get(_range, KeyOf(0)));
    }

    private async Task<List<string>> ReadOldAsync(string kind)
    {
        var keys = Enumerable.Range(0, OldKeys).Select(i => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(KeyOf(i)))
            .ToArray();
        var (values, end) = (new KeyValue?[OldKeys], Encoding.UTF8.GetBytes(KeyOf(OldKeys)));
        using var snapshot = _range.Snapshot();
        switch (kind)
        {
            case "get":
                return [.. Enumerable.Range(0, OldKeys).Select(i => GroupStoreTests.Get(_range, KeyOf(i))!)];
            case "scan":
                return [.. snapshot.Scan(default, end).Select(Text)];
            case "page":
                return (await snapshot.ReadPageAsync(default, end, ScanOrder.Ascending, ScanContent.KeysAndValues,
                    OldKeys, long.MaxValue)).Values.ConvertAll(Text);
            case "batch":
                await _range.GetManyAsync(keys, values, int.MaxValue);
                break;
            default:
                for (var i = 0; i < OldKeys; i++) values[i] = await _range.GetAsync(keys[i], at: null);
                break;
        }
        return [.. values.Select(value => Text(value!.Value))];
    }

    private (GroupStore, RangeStore) Fill(string name, char filler)
    {
        // With so few buckets, some old records have the same hash as a record in memory.
        var options = KilledWriter.Options with
        {
            MemoryBytes = 256 << 10, HashBuckets = 2, ReserveBytes = 1, Cache = _cache,
        };
        var store = GroupStore.Open(_twins.FileSystem, _twins.Directory + name,
            new FasterRecordStoreFactory(_twins.FileSystem, options), _twins.Log);
        var range = store.CreateRange(new RangeIncarnation(1));
        for (var i = 0; i < Keys; i++) GroupStoreTests.Put(range, KeyOf(i), ValueOf(i, filler), (ulong)i + 1);
        return (store, range);
    }

    private static string KeyOf(int i) => $"{10_000 + i}";

    private static string ValueOf(int i, char filler) => KeyOf(i).PadRight(500, filler);

    private static string Text(KeyValue value) => Encoding.UTF8.GetString(value.Value.Span);
}
