using System.Text;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Minimal regression tests and invariants of the record store.</summary>
public sealed class RecordStoreTests
{
    public static TheoryData<string> Kinds => StoreTwins.Kinds;

    [Theory, MemberData(nameof(Kinds))]
    public void Reclaim_keeps_the_records_of_an_ancestor_for_the_range_that_was_split_off(string kind)
    {
        using var twins = new StoreTwins(kind);
        using var store = twins.Open();
        var parent = store.CreateRange(new RangeIncarnation(1));
        GroupStoreTests.Put(parent, "z", "old", 1);
        var child =
            store.CreateRange(
                RangeDescription.New(new RangeIncarnation(2)) with
                {
                    Start = "m"u8.ToArray(), Lineage = [new RangeAncestor(new RangeIncarnation(1), new Revision(1))],
                });
        using (var snapshot = parent.Snapshot(null, SnapshotHistory.All))
            foreach (var (id, record) in snapshot.Records(new Revision(1))) child.Restore(id, record);
        child.Publish(new Revision(1));
        GroupStoreTests.Delete(parent, "z", 2);
        parent.Compact(new Revision(2));
        child.Compact(new Revision(1));
        GroupStoreTests.Checkpoint(store, "");
        Assert.True(store.Reclaim());
        Assert.Equal("old", GroupStoreTests.Get(child, "z"));
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_deleted_key_stays_deleted_when_a_pass_has_copied_it_behind_its_tombstone(string kind)
    {
        using var twins = new StoreTwins(kind);
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            GroupStoreTests.Put(range, "a", "1", 1);
            GroupStoreTests.Checkpoint(store, "");
            GroupStoreTests.Delete(range, "a", 2);
            GroupStoreTests.Checkpoint(store, "");
            Assert.True(store.Reclaim());
            range.Compact(new Revision(2));
            for (ulong revision = 3; revision < 9; revision++) GroupStoreTests.Put(range, "b", "", revision);
            GroupStoreTests.Checkpoint(store, "");
            Assert.True(store.Reclaim());
            GroupStoreTests.Checkpoint(store, "");
        }

        using var again = twins.Open();
        Assert.Null(GroupStoreTests.Get(Assert.Single(again.Ranges), "a"));
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_reader_of_a_dropped_range_is_told_so_and_not_of_damage(string kind)
    {
        using var twins = new StoreTwins(kind);
        using var store = twins.Open();
        var range = store.CreateRange(new RangeIncarnation(1));
        GroupStoreTests.Put(range, "a", "1", 1);
        store.DropRange(range.Incarnation);
        GroupStoreTests.Checkpoint(store, "");
        Assert.True(store.Reclaim());
        Assert.Throws<SnapshotEndedException>(() => GroupStoreTests.Get(range, "a"));
        Assert.Throws<SnapshotEndedException>(() => range.Snapshot());
    }

    [Theory, MemberData(nameof(Kinds))]
    public void The_records_that_a_split_gave_away_are_reclaimed_and_never_come_back(string kind)
    {
        using var twins = new StoreTwins(kind);
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            GroupStoreTests.Put(range, "a", "1", 1);
            for (ulong i = 2; i < 2400; i++) GroupStoreTests.Put(range, $"z{i}", new string('v', 2000), i);
            Assert.False(store.LogSweep.IsDue);
            var kept = store.NarrowRange(range.Incarnation, default, "m"u8.ToArray());
            GroupStoreTests.Checkpoint(store, "");
            Assert.True(store.LogSweep.IsDue);
            Assert.True(store.Reclaim());
            GroupStoreTests.Checkpoint(store, "");
            Assert.False(store.LogSweep.IsDue);
            Assert.Equal("1", GroupStoreTests.Get(kept, "a"));
        }

        using var again = twins.Open();
        Assert.Equal(1, Assert.Single(again.Ranges).Keys);
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_refused_checkpoint_on_a_full_disk_is_not_fatal(string kind)
    {
        using var twins = new StoreTwins(kind);
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            GroupStoreTests.Put(range, "a", "1", 1);
            GroupStoreTests.Checkpoint(store, "first");
            GroupStoreTests.Put(range, "a", "2", 2);
            twins.FillDisk();
            Exception? failure = null;
            Assert.True(store.BeginCheckpoint("second"u8.ToArray(), e => failure = e));
            Assert.IsType<DiskFullException>(failure);
            GroupStoreTests.Put(range, "a", "3", 3);
            Assert.Equal("3", GroupStoreTests.Get(range, "a"));
            twins.EmptyDisk();
            GroupStoreTests.Checkpoint(store, "third");
        }

        using var again = twins.Open();
        Assert.Equal("third", Encoding.UTF8.GetString(again.RecoveredState!.Value.Span));
        Assert.Equal("3", GroupStoreTests.Get(Assert.Single(again.Ranges), "a"));
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_checkpoint_that_a_full_disk_refused_does_not_keep_space_from_being_reclaimed(string kind)
    {
        using var twins = new StoreTwins(kind);
        using var store = twins.Open();
        var range = store.CreateRange(new RangeIncarnation(1));
        for (ulong revision = 1; revision <= 100; revision++) GroupStoreTests.Put(range, "a", "old", revision);
        GroupStoreTests.Checkpoint(store, "first");
        GroupStoreTests.Put(range, "a", "new", 101);
        range.Compact(new Revision(101));
        twins.FillDisk();
        Assert.IsType<DiskFullException>(GroupStoreTests.TryCheckpoint(store, "second"));
        twins.EmptyDisk();
        Assert.True(store.Reclaim());
        Assert.Equal("new", GroupStoreTests.Get(range, "a"));
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_checkpoint_that_cannot_be_made_durable_is_fatal_and_the_last_one_stays(string kind)
    {
        using var twins = new StoreTwins(kind);
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            GroupStoreTests.Put(range, "a", "1", 1);
            GroupStoreTests.Checkpoint(store, "first");
            GroupStoreTests.Put(range, "a", "2", 2);
            twins.FailSyncs = true;
            var failure = GroupStoreTests.TryCheckpoint(store, "second");
            Assert.IsAssignableFrom<IOException>(failure);
            twins.FailSyncs = false;
            Assert.Throws<IOException>(() => range.Put("b"u8, ""u8, new Revision(3), 0, 0));
        }

        using var again = twins.Open();
        Assert.Equal("first", Encoding.UTF8.GetString(again.RecoveredState!.Value.Span));
        Assert.Equal("1", GroupStoreTests.Get(Assert.Single(again.Ranges), "a"));
    }

    [Fact]
    public void A_record_log_whose_sync_fails_is_no_checkpoint_and_the_last_one_stays()
    {
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            GroupStoreTests.Put(range, "a", "1", 1);
            GroupStoreTests.Checkpoint(store, "first");
            GroupStoreTests.Put(range, "a", "2", 2);
            twins.FailLogSyncs = true;
            var failure = GroupStoreTests.TryCheckpoint(store, "second");
            Assert.Contains("injected", Assert.IsType<IOException>(failure).Message, StringComparison.Ordinal);
            Assert.Throws<IOException>(() => range.Put("b"u8, ""u8, new Revision(3), 0, 0));
        }

        twins.FailLogSyncs = false;
        using var again = twins.Open();
        Assert.Equal("first", Encoding.UTF8.GetString(again.RecoveredState!.Value.Span));
        Assert.Equal("1", GroupStoreTests.Get(Assert.Single(again.Ranges), "a"));
    }

    [Fact]
    public void A_checkpoint_that_takes_longer_than_its_limit_has_failed_and_the_last_one_stays()
    {
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open())
        {
            GroupStoreTests.Put(store.CreateRange(new RangeIncarnation(1)), "a", "1", 1);
            GroupStoreTests.Checkpoint(store, "first");
        }

        var impatient =
            new FasterRecordStoreFactory(twins.FileSystem,
                KilledWriter.Options with { CheckpointTimeout = TimeSpan.FromMilliseconds(1) });
        using (var store =
            GroupStore.Open(twins.FileSystem, twins.Directory, impatient,
                Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance))
        {
            var range = Assert.Single(store.Ranges);
            GroupStoreTests.Put(range, "a", "2", 2);
            twins.LogSyncsMayEnd.Reset();
            var failure = GroupStoreTests.TryCheckpoint(store, "second");
            twins.LogSyncsMayEnd.Set();
            Assert.Contains("did not complete within", Assert.IsType<TimeoutException>(failure).Message,
                StringComparison.Ordinal);
            Assert.Throws<IOException>(() => range.Put("b"u8, ""u8, new Revision(3), 0, 0));
        }

        using var again = twins.Open();
        Assert.Equal("first", Encoding.UTF8.GetString(again.RecoveredState!.Value.Span));
        Assert.Equal("1", GroupStoreTests.Get(Assert.Single(again.Ranges), "a"));
    }

    [Theory, InlineData(false, 10), InlineData(true, 1)]
    public void A_reclaim_step_rests_between_its_stretches_unless_the_log_outruns_it(bool isOutrun, int expected)
    {
        using var twins = new StoreTwins("faster");
        RangeStore? range = null;
        var (revision, rests) = (0UL, 0);
        void Put(int count)
        {
            for (var i = 0; i < count; i++) GroupStoreTests.Put(range!, "key", "value", ++revision);
        }

        void Rest()
        {
            rests++;
            if (isOutrun) Put(6 * FasterReclaimer.RecordsPerPause);
        }

        using var store =
            GroupStore.Open(twins.FileSystem, twins.Directory,
                new FasterRecordStoreFactory(twins.FileSystem, KilledWriter.Options with { Rest = Rest }),
                Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance);
        range = store.CreateRange(new RangeIncarnation(1));
        Put(10 * FasterReclaimer.RecordsPerPause);
        range.Compact(new Revision(revision));
        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
        GroupStoreTests.Checkpoint(store, "");
        Assert.True(store.Reclaim());
        Assert.Equal(expected, rests);
        Assert.Equal("value", GroupStoreTests.Get(range, "key"));
    }

    [Fact]
    public void A_restart_chooses_the_hash_table_by_what_the_store_holds()
    {
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            for (ulong revision = 1; revision <= 9000;
                 revision++)
                GroupStoreTests.Put(range, $"key{revision}", "x", revision);
            GroupStoreTests.Checkpoint(store, "");
        }

        var log = $"{twins.Directory}/store-1";
        Assert.Equal(9000, FasterManifest.Read(twins.FileSystem, log)!.Records);
        using (var records = (FasterRecordStore)twins.Factory.Open(log)) Assert.Equal(4096, records.HashBuckets);
        using var again = twins.Open();
        for (var i = 1; i <= 9000; i++) Assert.Equal("x", GroupStoreTests.Get(Assert.Single(again.Ranges), $"key{i}"));
    }

    /// <summary>
    /// Each format version chains its records by a different hash, so reading a store of another version would miss
    /// some records.
    /// </summary>
    [Theory, InlineData(1), InlineData(3)]
    public void A_store_of_another_format_is_refused_by_its_number(int format)
    {
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open())
        {
            GroupStoreTests.Put(store.CreateRange(new RangeIncarnation(1)), "a", "1", 1);
            GroupStoreTests.Checkpoint(store, "");
        }

        var log = $"{twins.Directory}/store-1";
        var content = ChecksummedFile.Read(twins.FileSystem, log, FasterManifest.FileName)!;
        content[0] = (byte)format;
        // The first format had no format number at its start.
        ChecksummedFile.Write(twins.FileSystem, log, FasterManifest.FileName, format == 1 ? content[1..] : content);
        var refusal = Assert.Throws<StoreCorruptException>(() => twins.Open().Dispose());
        Assert.Contains($"{log}/MANIFEST: the file has format {format}, but this release reads only format 2",
            refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_restart_never_takes_a_smaller_hash_table_than_the_records_were_written_with()
    {
        using var twins = new StoreTwins("faster");
        var larger =
            new FasterRecordStoreFactory(twins.FileSystem, KilledWriter.Options with { HashBuckets = 16 << 10 });
        using (var store =
            GroupStore.Open(twins.FileSystem, twins.Directory, larger,
                Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance))
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            for (ulong revision = 1; revision <= 3000;
                 revision++)
                GroupStoreTests.Put(range, $"key{revision}", "x", revision);
            GroupStoreTests.Checkpoint(store, "");
        }

        using var again = twins.Open();
        for (var i = 1; i <= 3000; i++) Assert.Equal("x", GroupStoreTests.Get(Assert.Single(again.Ranges), $"key{i}"));
    }

    [Fact]
    public void Segments_that_a_crash_left_below_the_begin_address_are_deleted_at_the_next_start()
    {
        using var twins = new StoreTwins("faster");
        string first;
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            ulong revision = 0;
            while (revision < 6000) GroupStoreTests.Put(range, "key", new string('x', 1000), ++revision);
            GroupStoreTests.Checkpoint(store, "");
            first = Assert.Single(
                System.IO.Directory.GetFiles(twins.Directory, "hlog.log.0", SearchOption.AllDirectories));
            range.Compact(new Revision(revision));
            while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
            Assert.True(store.Reclaim());
            GroupStoreTests.Put(range, "key", "y", ++revision);
            GroupStoreTests.Checkpoint(store, "");
        }

        File.WriteAllBytes(first, new byte[4096]);
        using var again = twins.Open();
        Assert.False(File.Exists(first));
        Assert.Equal("y", GroupStoreTests.Get(Assert.Single(again.Ranges), "key"));
    }

    [Fact]
    public void A_hole_in_the_log_is_damage_and_not_an_empty_range()
    {
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            for (ulong revision = 1; revision <= 2000;
                 revision++)
                GroupStoreTests.Put(range, $"key{revision}", new string('x', 100), revision);
            GroupStoreTests.Checkpoint(store, "");
        }

        using (var file = twins.FileSystem.Open($"{twins.Directory}/store-1/hlog.log.0", FileOpen.OpenExisting))
            file.WriteAt(new byte[64 << 10], 64 << 10);
        Assert.Throws<StoreCorruptException>(() => twins.Open().Dispose());
    }

    /// <summary>
    /// If a reclaim step advances the log's begin and head addresses during a checkpoint, FASTER saves the old begin
    /// address together with the new head address. The test recreates such a checkpoint by editing its metadata.
    /// </summary>
    [Fact]
    public void A_checkpoint_whose_head_lies_above_its_begin_leaves_nothing_of_old_pages_in_new_ones()
    {
        // A scan that starts anywhere in this value would mistake it for a one-byte record.
        var likeRecords = string.Concat(Enumerable.Repeat("\u0001\0\0\00170", 100));
        // Three values of this size fill most of a page.
        var large = new string('x', 20_000);
        const int Keys = 1000, LargeKeys = 50;
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            for (ulong revision = 1; revision <= Keys;
                 revision++)
                GroupStoreTests.Put(range, $"key{revision}", likeRecords, revision);
            GroupStoreTests.Checkpoint(store, "");
        }

        RaiseHeadToTail(twins);
        using (var store = twins.Open())
        {
            var range = Assert.Single(store.Ranges);
            for (ulong revision = Keys + 1; revision <= Keys + LargeKeys;
                 revision++)
                GroupStoreTests.Put(range, $"key{revision}", large, revision);
            GroupStoreTests.Checkpoint(store, "");
        }

        using var again = twins.Open();
        for (var i = 1; i <= Keys + LargeKeys;
             i++)
            Assert.Equal(i <= Keys ? likeRecords : large, GroupStoreTests.Get(Assert.Single(again.Ranges), $"key{i}"));
    }

    /// <summary>Edits the checkpoint's metadata, and keeps its checksums valid.</summary>
    private static void RaiseHeadToTail(StoreTwins twins)
    {
        const int LengthBytes = sizeof(int), Checksum = 1, Final = 9, Head = 11;
        var path =
            Assert.Single(System.IO.Directory.GetFiles(twins.Directory, "info.dat.0", SearchOption.AllDirectories));
        var file = File.ReadAllBytes(path);
        var lines = Encoding.ASCII.GetString(file, LengthBytes, BitConverter.ToInt32(file)).Split('\n');
        lines[Checksum] = $"{long.Parse(lines[Checksum]) ^ long.Parse(lines[Head]) ^ long.Parse(lines[Final])}";
        lines[Head] = lines[Final];
        var text = Encoding.ASCII.GetBytes(string.Join('\n', lines));
        BitConverter.TryWriteBytes(file, text.Length);
        text.CopyTo(file, LengthBytes);
        File.WriteAllBytes(path, file);
        var log = $"{twins.Directory}/store-1";
        (FasterManifest.Read(twins.FileSystem, log)! with { MetadataChecksum = Crc32C.Of(file) }).Write(
            twins.FileSystem, log);
    }

    [Theory, MemberData(nameof(Kinds))]
    public void A_store_that_CURRENT_names_and_that_is_missing_is_damage_and_not_an_empty_store(string kind)
    {
        using var twins = new StoreTwins(kind);
        GroupStore.BeginInstall(twins.FileSystem, twins.Directory, twins.Factory,
            Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance).Commit("x"u8.ToArray()).Dispose();
        twins.FileSystem.DeleteDirectory($"{twins.Directory}/store-2");
        Assert.Throws<StoreCorruptException>(() => twins.Open().Dispose());
    }

    [Theory, InlineData("hlog.log.0"), InlineData("info.dat.0")]
    public void A_flipped_bit_in_a_file_of_FASTER_is_damage_or_has_no_effect(string name)
    {
        const int Keys = 500;
        using var twins = new StoreTwins("faster");
        using (var store = twins.Open())
        {
            var range = store.CreateRange(new RangeIncarnation(1));
            for (ulong revision = 1; revision <= Keys;
                 revision++)
                GroupStoreTests.Put(range, $"key{revision}", $"value {revision}", revision);
            GroupStoreTests.Checkpoint(store, "");
        }

        var path = Assert.Single(System.IO.Directory.GetFiles(twins.Directory, name, SearchOption.AllDirectories));
        var whole = File.ReadAllBytes(path);
        var (random, corruptions) = (new Random(3), 0);
        for (var flip = 0; flip < 20; flip++)
        {
            var bit = random.Next(Math.Min(whole.Length, 40_000) * 8);
            var flipped = whole.ToArray();
            flipped[bit / 8] ^= (byte)(1 << (bit % 8));
            File.WriteAllBytes(path, flipped);
            try
            {
                using var store = twins.Open();
                var range = Assert.Single(store.Ranges);
                for (var i = 1; i <= Keys; i++) Assert.Equal($"value {i}", GroupStoreTests.Get(range, $"key{i}"));
            }
            catch (IOException corruption) when (corruption is StoreCorruptException or RecordCorruptException)
            {
                corruptions++;
            }
        }

        Assert.True(name == "info.dat.0"
            ? corruptions == 20 : corruptions > 0, $"{corruptions} of 20 flips were found");
    }
}
