using System.Buffers.Binary;
using System.Text;
using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.Engine.Index;
using KvStore.Storage.Engine.Index.Paging;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Tests the memory use of a key index that is paged out to disk, and what happens when its files are lost or cannot be
/// written.
/// </summary>
public sealed class PagedIndexTests
{
    private const int Keys = 3000;

    public static TheoryData<string> Kinds => StoreTwins.Kinds;

    [Fact]
    public void A_further_random_key_takes_less_than_32_bytes_while_all_pages_are_cached()
    {
        const int Added = 40_000;
        var budget = new IndexBudget(8 << 20);
        using var twins = new StoreTwins("memory", index: budget);
        using var store = twins.Open();
        var range = Fill(store, Added / 2);
        var before = budget.UsedBytes;

        Fill(store, Added);

        Assert.False(budget.HasPagesOnDisk);
        Assert.InRange((budget.UsedBytes - before) / Added, 16, 31);
        Assert.Equal(Added * 3 / 2, range.Keys);
    }

    [Fact]
    public void Loading_reading_and_rebuilding_more_keys_than_fit_stay_within_the_budget()
    {
        const int Many = 40_000;
        var budget = new IndexBudget(640 << 10);
        using var twins = new StoreTwins("memory", index: budget);
        using (var store = twins.Open())
        {
            AssertAllThere(Fill(store, Many), Many);
            AssertWithinBudget();
            GroupStoreTests.Checkpoint(store, "");
        }
        twins.FileSystem.DeleteFile(PagesOf(twins));
        using var rebuilt = twins.Open();
        AssertAllThere(rebuilt.Ranges.Single(), Many);
        AssertWithinBudget();

        void AssertWithinBudget()
        {
            Assert.True(budget.HasPagesOnDisk);
            Assert.InRange(budget.UsedBytes, budget.LimitBytes / 2, budget.LimitBytes);
        }
    }

    [Fact]
    public void Hardly_any_absent_key_passes_a_filter()
    {
        var filter = new byte[KeyFilter.BytesFor(Keys)];
        for (var key = 0; key < Keys; key++) KeyFilter.Add(filter, KeyHash.Of(KeyOf(key)));

        var absent = Enumerable.Range(Keys, 20_000).Select(key => KeyHash.Of(KeyOf(key)));
        Assert.InRange(absent.Count(hash => KeyFilter.MayContain(filter, hash)), 0, 200);
    }

    /// <summary>
    /// Freezes the stored format of a run, which is a sorted sequence of index pages. The current code reads the pages
    /// that earlier releases have saved, so changing the page layout, the key filter or the key hash requires a new
    /// format version.
    /// </summary>
    [Fact]
    public void The_bytes_of_a_run_are_frozen()
    {
        var writer = new RunWriter();
        writer.Clear(TinyIndexBudget.PageBytes);
        for (var key = 10UL; key < 50; key++)
            writer.Add(Encoding.ASCII.GetBytes($"some/key/{key}"), new VersionSlot
            {
                Modified = 9 * key, Create = key % 2 == 0 ? key : 9 * key, Version = 1, Sub = (uint)key % 3,
                LeaseOrDeadline = key % 4, HasDeadline = key % 4 == 1, Lineage = key == 20 ? 1 : 0,
                LengthAndFlag = key % 7 == 0 ? VersionSlot.TombstoneFlag : (uint)key,
            });

        Assert.Equal(687848217u, Crc32C.Of(writer.Finish(out _)));
    }

    [Fact]
    public void A_start_skips_the_index_blocks_whose_records_are_all_settled()
    {
        using var twins = new StoreTwins("faster", 128 << 10, TinyIndexBudget.Create(partitionPages: 16));
        Prepare(twins);

        using var records = twins.Factory.Open($"{twins.Directory}/store-1");
        var visited = 0;
        records.ScanRecovered((in RecordId _, in RecordHead _) => visited++, (_, newest, _) => newest.Value <= Keys);

        Assert.InRange(visited, 1, Keys / 2);
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_corrupt_page_fails_its_reads_until_a_restart_rebuilds_it(string kind)
    {
        using var twins = Tiny(kind);
        var run = Prepare(twins);
        Flip(twins, (long)run.First * TinyIndexBudget.PageBytes + 9);

        using (var store = twins.Open())
        {
            var failure = Assert.Throws<RecordCorruptException>(() => AssertAllThere(store.Ranges.Single(), Keys));
            Assert.Matches(@"pages\.0: the index page at offset \d+ fails its checksum; no data is lost",
                failure.Message);
            Assert.True(failure.IsConfined);
        }

        AssertRebuilt(twins, "pages.0 is missing");
    }

    [Fact]
    public void The_scrubber_finds_a_corrupt_page_that_nobody_reads()
    {
        using var twins = Tiny("faster");
        var run = Prepare(twins);
        using (var store = twins.Open())
        {
            Assert.True(store.PageScrub.Verify(0) is { Bytes: > 0 } step && step.Next == store.PageScrub.End);
            Flip(twins, (long)run.First * TinyIndexBudget.PageBytes);
            Assert.Throws<CorruptFileException>(() => store.PageScrub.Verify(0));
        }

        AssertRebuilt(twins, "pages.0 is missing");
    }

    [Fact]
    public void A_start_rebuilds_pages_whose_summary_is_corrupt()
    {
        using var twins = Tiny("memory");
        var run = Prepare(twins);
        Flip(twins, (long)(run.First + run.Pages) * TinyIndexBudget.PageBytes);

        AssertRebuilt(twins, "pages.0 fails its checksum");
    }

    /// <summary>
    /// Releases up to 0.3.0 write a checkpoint's state without the catalog of index pages, but leave the page file on
    /// disk.
    /// </summary>
    [Fact]
    public void The_pages_are_not_trusted_after_a_checkpoint_of_an_earlier_release()
    {
        using var twins = Tiny("memory");
        Prepare(twins);
        using (var records = twins.Factory.Open($"{twins.Directory}/store-1"))
        {
            var state = GroupStoreState.Decode(records.RecoveredState!);
            var earlier = (state with { Catalog = default }).Encode();
            Assert.Equal(earlier, records.RecoveredState![..^state.Catalog.Length]);
            records.BeginCheckpoint(earlier, Assert.Null);
        }
        using (var stale = twins.FileSystem.Open(PagesOf(twins), FileOpen.OpenExisting))
            stale.WriteAt(new byte[stale.Length], 0);

        using var store = twins.Open();
        Assert.True(store.HasRebuiltPages);
        AssertAllThere(store.Ranges.Single(), Keys);
    }

    [Fact]
    public void A_start_on_a_full_disk_keeps_the_keys_in_memory_and_pages_them_later()
    {
        using var twins = Tiny("memory");
        Prepare(twins);
        twins.FileSystem.DeleteFile(PagesOf(twins));
        twins.FillDisk(freeBytes: 2000);

        using var store = twins.Open();
        var range = store.Ranges.Single();
        Assert.Contains(twins.Log.Take(), line => line.Contains("keys stay in memory", StringComparison.Ordinal));
        Assert.Equal(Keys, range.Index.Tables.Entries.Count);
        twins.EmptyDisk();
        Settle(store, range);
        Assert.Equal(0, range.Index.Tables.Entries.Count);
        AssertAllThere(range, Keys);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_start_that_indexes_the_log_again_replaces_the_pages_only_if_the_disk_has_room(bool isFull)
    {
        using var twins = new StoreTwins("faster", 128 << 10, TinyIndexBudget.Create(partitionPages: 16));
        Prepare(twins);
        var saved = PagesOf(twins);
        twins.FileSystem.DeleteFile($"{twins.Directory}/store-1/index.0");
        if (isFull) twins.FillDisk(freeBytes: 2000);

        using var store = twins.Open();

        Assert.Equal((isFull, 0), (PagesOf(twins) == saved, store.Ranges.Single().Index.Tables.Entries.Count));
        AssertAllThere(store.Ranges.Single(), Keys);
    }

    [Fact]
    public void Ranges_that_are_busy_in_turn_give_their_memory_back()
    {
        var budget = new IndexBudget(2 << 20);
        using var twins = new StoreTwins("memory", index: budget);
        using var store = twins.Open();
        for (var incarnation = 1UL; incarnation <= 8; incarnation++)
        {
            var range = store.CreateRange(new RangeIncarnation(incarnation));
            // Every second range gets only 10 keys, which would normally be too few to start a sweep that pages them
            // out.
            for (var write = 0; write < 2 * Keys; write++) Put(range, incarnation % 2 == 0 ? write % 10 : write);
            Settle(store, range);
        }

        Assert.InRange(budget.UsedBytes, 0, budget.LimitBytes / 2);
        AssertAllThere(store.Ranges.First(), 2 * Keys);
        Assert.Equal(4 * (2 * Keys + 10), store.Ranges.Sum(range => range.Keys));
    }

    [Fact]
    public void A_cursor_continues_after_its_range_has_given_its_memory_back()
    {
        using var twins = Tiny("memory");
        using var store = twins.Open();
        var range = store.CreateRange(new RangeIncarnation(1));
        for (var key = 0; key < 100; key++) Put(range, key);
        using var cursor = range.ReadWrites(range.Revision);
        var tables = range.Index.Tables;
        Settle(store, range);
        Assert.NotSame(tables, range.Index.Tables);

        Put(range, 7);

        cursor.ReadPage(range.Revision);
        Assert.Equal((1, range.Revision), (cursor.Count, cursor.Revision(0)));
        Assert.True(cursor.TryReadPrevious(0, out var previous) && previous.Modified.Value == 8);
    }

    [Fact]
    public void The_histogram_of_a_large_range_reads_no_page()
    {
        var budget = TinyIndexBudget.Create(partitionPages: 16);
        using var twins = new StoreTwins("memory", index: budget);
        Prepare(twins);
        using var store = twins.Open();
        var (range, uncached) = (store.Ranges.Single(), budget.UncachedBytes);

        Assert.InRange(KeyHistogram.Of(range).Sum(bucket => bucket.Bytes), 0.95 * range.Bytes, 1.05 * range.Bytes);
        Assert.Equal(uncached, budget.UncachedBytes);
    }

    [Theory, InlineData(16), InlineData(500)]
    public void The_estimate_for_a_deletion_covers_the_paged_keys_that_it_loads(int keyBytes)
    {
        var budget = new IndexBudget(1 << 20);
        using var twins = new StoreTwins("memory", index: budget);
        using var store = twins.Open();
        var range = store.CreateRange(new RangeIncarnation(1));
        for (var key = 0; key < Keys; key++)
            range.Put([.. KeyOf(key), .. new byte[keyBytes - 16]], "value"u8, new Revision(1), (uint)key, 0);
        range.Publish(new Revision(1));
        Settle(store, range);
        var estimate = DeletionMemory.Of(range, default, long.MaxValue);
        Assert.InRange(DeletionMemory.Of(range, default, bytesMax: 1000), 1001, estimate / 10);

        range.DeleteInterval(default, new Revision(2), 0, static (ReadOnlySpan<byte> _, uint _, in KeyState _) => { });

        // Add the key bytes once more, because the tombstone backlog holds a second copy of each key.
        Assert.InRange(range.Index.Tables.ResidentBytes + Keys * keyBytes, 0.8 * estimate, 1.05 * estimate);
    }

    [Fact]
    public void Deleted_keys_and_dropped_ranges_give_their_disk_space_back()
    {
        using var twins = Tiny("memory");
        Prepare(twins);
        using var store = twins.Open();
        var range = store.Ranges.Single();
        range.DeleteInterval(default, range.Revision.Next, 0,
            static (ReadOnlySpan<byte> _, uint _, in KeyState _) => { });
        range.Publish(range.Revision.Next);
        Settle(store, range);
        for (var checkpoints = 0; checkpoints < 2; checkpoints++) GroupStoreTests.Checkpoint(store, "");

        var path = PagesOf(twins);
        using (var file = twins.FileSystem.Open(path, FileOpen.ReadOnly))
            Assert.Equal(0, file.Length + range.RecordBytes);
        store.DropRange(range.Incarnation);
        Assert.Throws<SnapshotEndedException>(() => range.TryGet(KeyOf(1), null, out _));
        Assert.True(twins.FileSystem.FileExists(path));
        GroupStoreTests.Checkpoint(store, "");
        Assert.False(twins.FileSystem.FileExists(path));
    }

    [Fact]
    public void Only_a_range_with_more_than_its_share_of_history_asks_for_a_compaction()
    {
        using var twins = new StoreTwins("memory", index: new IndexBudget(4 << 20));
        using var store = twins.Open();
        var (busy, quiet) = (store.CreateRange(new RangeIncarnation(1)), store.CreateRange(new RangeIncarnation(2)));
        for (var key = 0; key < 100; key++) Put(quiet, key);
        for (var key = 0; key < 6000; key++) Put(busy, key);
        Assert.Null(busy.CompactionForMemory);
        for (var key = 6000; key < 20_000; key++) Put(busy, key);

        Assert.Null(quiet.CompactionForMemory);
        busy.Compact(busy.CompactionForMemory!.Value);
        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
        Assert.Null(busy.CompactionForMemory);
        Assert.InRange(busy.Index.Tables.HistoryBytes, 768 << 10, 1 << 20);
    }

    [Fact]
    public void The_histogram_covers_paged_and_recent_keys()
    {
        using var twins = Tiny("memory");
        using var store = twins.Open();
        var range = Fill(store, Keys);
        for (var key = Keys; key < 2 * Keys; key++) Put(range, key);

        var buckets = KeyHistogram.Of(range);

        Assert.InRange(buckets.Sum(bucket => bucket.Bytes), 0.95 * range.Bytes, 1.05 * range.Bytes);
        Assert.InRange(buckets.Where(bucket => bucket.First[0] < 0x80).Sum(bucket => bucket.Bytes), 0.45 * range.Bytes,
            0.55 * range.Bytes);
        Assert.All(buckets.Zip(buckets.Skip(1)),
            pair => Assert.True(pair.First.Last.AsSpan().SequenceCompareTo(pair.Second.First) < 0));
    }

    [Theory, InlineData(10_000, 0), InlineData(64, 0.2)]
    public void A_sample_of_an_interval_stands_for_its_paged_and_recent_keys(int leaves, double error)
    {
        using var twins = Tiny("memory");
        using var store = twins.Open();
        var range = Fill(store, Keys);
        for (var key = Keys / 2; key < 3 * Keys / 2; key++) Put(range, key);
        var (keys, estimate) = (new KeyBounds((byte[])[0x31, 7], (byte[])[0xC2, 9]), 0.0);

        KeySizes.Sample(range, keys, leaves, (_, bytes, weight) => estimate += bytes * weight);

        Assert.InRange(estimate / range.NewestBytesIn(keys), 1 - error, 1 + error);
    }

    [Theory, InlineData(100_000, 32 << 10), InlineData(3_000_000, 256 << 10), InlineData(25_000_000, 1 << 20)]
    public void A_large_hash_table_is_filled_more_densely(long records, long buckets) => Assert.Equal(buckets,
        FasterSizes.BucketsFor(new FasterOptions { HashBuckets = 1 }, new FasterManifest(Guid.Empty, 1, records, 0)));

    [Theory, InlineData(256, 4, 64), InlineData(1840, 4, 256), InlineData(1840, 12, 128), InlineData(1 << 20, 4, 256)]
    public void A_larger_budget_gives_new_stores_larger_hash_tables(long mebibytes, int stores, long kibibuckets) =>
        Assert.Equal(kibibuckets << 10,
            Math.Max(new FasterOptions().HashBuckets, FasterSizes.FirstBucketsFor(mebibytes << 20, stores)));

    [Fact]
    public void Reclaimed_records_do_not_enlarge_the_next_hash_table()
    {
        using var twins = new StoreTwins("faster");
        using var store = twins.Open();
        var range = store.CreateRange(new RangeIncarnation(1));
        for (var write = 0; write < Keys; write++) Put(range, write % 10);
        Settle(store, range);
        GroupStoreTests.Checkpoint(store, "");
        Assert.True(store.Reclaim());
        GroupStoreTests.Checkpoint(store, "");

        Assert.Equal(10, FasterManifest.Read(twins.FileSystem, $"{twins.Directory}/store-1")!.Records);
    }

    private static StoreTwins Tiny(string kind) => new(kind, index: TinyIndexBudget.Create(partitionPages: 16));

    /// <summary>Returns a 16-byte key. The keys of different numbers share no long prefix.</summary>
    private static byte[] KeyOf(int number)
    {
        var key = new byte[16];
        BinaryPrimitives.WriteUInt64BigEndian(key, (ulong)number * 0x9E3779B97F4A7C15);
        return key;
    }

    private static void Put(RangeStore range, int key)
    {
        range.Put(KeyOf(key), "value"u8, range.Revision.Next, 0, 0);
        range.Publish(range.Revision.Next);
    }

    private static RangeStore Fill(GroupStore store, int keys)
    {
        var range = store.Ranges.SingleOrDefault() ?? store.CreateRange(new RangeIncarnation(1));
        for (var left = keys; left > 0; left--)
        {
            Put(range, (int)range.Keys);
            if (left % 500 == 1) Settle(store, range);
        }
        return range;
    }

    private static void Settle(GroupStore store, RangeStore range)
    {
        range.Compact(range.Revision);
        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
    }

    /// <summary>
    /// Fills a store, moves all its keys to index pages, and closes it. Returns the file location of the first run (a
    /// sorted sequence of index pages).
    /// </summary>
    private static RunLocation Prepare(StoreTwins twins)
    {
        using var store = twins.Open();
        var range = Fill(store, Keys);
        GroupStoreTests.Checkpoint(store, "");
        return range.Index.Paged!.Runs.First().Location;
    }

    private static string PagesOf(StoreTwins twins) => $"{twins.Directory}/store-1/" + twins.FileSystem
        .List($"{twins.Directory}/store-1").Single(name => name.StartsWith("pages.", StringComparison.Ordinal));

    private static void Flip(StoreTwins twins, long offset)
    {
        using var file = twins.FileSystem.Open(PagesOf(twins), FileOpen.OpenExisting);
        var one = new byte[1];
        file.ReadAt(one, offset);
        file.WriteAt([(byte)(one[0] ^ 4)], offset);
    }

    private static void AssertAllThere(RangeStore range, int keys)
    {
        for (var key = 0; key < keys; key++)
            Assert.True(range.TryGet(KeyOf(key), null, out var value) && value.Modified.Value == (ulong)key + 1);
        Assert.False(range.TryGet(KeyOf(keys), null, out _));
    }

    /// <summary>
    /// Asserts that the next start rebuilds the index pages and logs the reason, and that after a checkpoint the
    /// following start loads them without a rebuild.
    /// </summary>
    private static void AssertRebuilt(StoreTwins twins, string reason)
    {
        using (var store = twins.Open())
        {
            Assert.Contains(reason, Assert.Single(twins.Log.Take()), StringComparison.Ordinal);
            AssertAllThere(store.Ranges.Single(), Keys);
            Assert.True(store.HasRebuiltPages);
            GroupStoreTests.Checkpoint(store, "");
            Assert.False(store.HasRebuiltPages);
        }
        using var again = twins.Open();
        Assert.False(again.HasRebuiltPages);
        Assert.Empty(twins.Log.Take());
    }
}
