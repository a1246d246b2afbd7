using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Faster;
using Microsoft.Extensions.Logging.Abstractions;
using static KvStore.Storage.Tests.Engine.GroupStoreTests;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Tests the sweep that reclaims the space of FASTER's log in steps. Each log file is 1 MiB.</summary>
public sealed class LogSweepTests : IDisposable
{
    private static readonly string Value = new('v', 20_000);
    private readonly StoreTwins _twins = new("faster");

    private int LogFiles => Directory.GetFiles(_twins.Directory, "hlog.log.*", SearchOption.AllDirectories).Length;

    [Fact]
    public void A_sweep_frees_the_files_of_deleted_keys_when_the_disk_has_room_for_only_one_file()
    {
        using (var store = _twins.Open())
        {
            var (range, revision) = (store.CreateRange(new RangeIncarnation(1)), 0UL);
            for (var i = 0; i < 900; i++) Put(range, $"{i}", Value, ++revision);
            for (var i = 0; i < 900; i += 3) Delete(range, $"{i}", ++revision);
            range.Compact(new Revision(revision));
            Checkpoint(store, "");
            var before = LogFiles;

            _twins.FillDisk(freeBytes: 512 << 10);
            Assert.True(store.LogSweep.IsWorthwhile);
            Assert.Equal(SweepOutcome.Blocked, store.LogSweep.Step());
            _twins.FillDisk(freeBytes: 2 << 20);
            Checkpoint(store, "");
            while (store.LogSweep.IsActive)
            {
                Step(store);
                Checkpoint(store, "");
                Assert.InRange(LogFiles, 1, before + 1);
            }
            Assert.InRange(LogFiles, 1, before * 3 / 4);
            Assert.False(store.LogSweep.IsWorthwhile);
        }

        using var again = _twins.Open();
        var recovered = Assert.Single(again.Ranges);
        for (var i = 0; i < 900; i++) Assert.Equal(i % 3 == 0 ? null : Value, Get(recovered, $"{i}"));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_deleted_key_stays_deleted_when_a_sweep_has_passed_its_tombstone_but_not_its_copy(bool restarts)
    {
        var store = _twins.Open();
        var (range, revision) = (store.CreateRange(new RangeIncarnation(1)), 0UL);
        Put(range, "deleted", "1", ++revision);
        for (var i = 0; i < 200; i++)
            if (i == 70) Delete(range, "deleted", ++revision);
            else Put(range, $"{i}", Value, ++revision);
        Checkpoint(store, "");
        Step(store);
        range.Compact(new Revision(revision));
        if (restarts) store = Restart(store);
        Step(store);

        using var again = Restart(store);
        Assert.Null(Get(Assert.Single(again.Ranges), "deleted"));
    }

    [Fact]
    public void The_tombstones_that_the_first_sweep_after_a_start_keeps_are_dropped_by_a_second()
    {
        var store = _twins.Open();
        var (range, revision) = (store.CreateRange(new RangeIncarnation(1)), 0UL);
        for (var i = 0; i < 300; i++) Put(range, $"{i}{Value}", "", ++revision);
        for (var i = 0; i < 300; i++) Delete(range, $"{i}{Value}", ++revision);
        range.Compact(new Revision(revision));

        using var again = Restart(store);
        for (var sweep = 0; sweep < 2; sweep++)
        {
            Assert.True(again.LogSweep.IsDue && again.Reclaim());
            Checkpoint(again, "");
        }

        Assert.False(again.LogSweep.IsWorthwhile);
        Assert.InRange(LogFiles, 0, 2);
    }

    [Theory, InlineData(10), InlineData(2000)]
    public void A_sweep_is_due_shortly_before_the_log_is_twice_as_large_as_its_live_records(int valueBytes)
    {
        using var store = _twins.Open();
        var (range, value) = (store.CreateRange(new RangeIncarnation(1)), new string('v', valueBytes));
        var keys = (5 << 20) / (valueBytes + 90);
        while (!store.LogSweep.IsDue)
        {
            for (var i = 0; i < 100; i++)
                Put(range, $"{range.Revision.Value % (ulong)keys:00000}", value, range.Revision.Value + 1);
            range.Compact(range.Revision);
        }

        Assert.InRange((double)range.Revision.Value / keys, 1.65, 1.9);
    }

    [Fact]
    public void A_sweep_does_not_copy_the_live_records_behind_the_last_garbage()
    {
        using var store = _twins.Open();
        var (range, revision) = (store.CreateRange(new RangeIncarnation(1)), 0UL);
        for (var i = 0; i < 20_000; i++) Put(range, "old", Value[..100], ++revision);
        range.Compact(new Revision(revision));
        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
        for (var i = 0; i < 20_000; i++) Put(range, "history", Value[..100], ++revision);
        Checkpoint(store, "");

        Assert.True(store.Reclaim());

        Checkpoint(store, "");
        Assert.False(File.Exists($"{_twins.Directory}/store-1/hlog.log.2"));
        Assert.True(File.Exists($"{_twins.Directory}/store-1/hlog.log.4"));
    }

    [Fact]
    public void A_step_covers_only_a_part_of_a_file_of_small_records()
    {
        using var store = OpenWithFilesOf(16 << 20);
        var range = store.CreateRange(new RangeIncarnation(1));
        for (ulong revision = 1; revision < 2 * FasterReclaimer.StepRecords; revision++) Put(range, "a", "1", revision);
        range.Compact(range.Revision);
        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
        Checkpoint(store, "");

        Assert.Equal(SweepOutcome.Advanced, store.LogSweep.Step());
        Assert.Equal(SweepOutcome.Completed, store.LogSweep.Step());
        Assert.Equal("1", Get(range, "a"));
    }

    [Fact]
    public void On_a_scarce_disk_a_sweep_begins_only_a_file_that_it_can_empty_and_finishes_it()
    {
        using var store = OpenWithFilesOf(8 << 20);
        var (range, sweep) = (store.CreateRange(new RangeIncarnation(1)), store.LogSweep);
        for (var i = 0; i < FasterReclaimer.StepRecords; i++) Put(range, "a", "1", range.Revision.Value + 1);
        range.Compact(range.Revision);
        while (!store.CompactionBacklog.IsEmpty) store.CompactionBacklog.FreeStep();
        Put(range, "a", "2", range.Revision.Value + 1);
        Checkpoint(store, "");
        Assert.Equal(SweepOutcome.Blocked, sweep.StepOnScarceDisk());

        while (!sweep.HasCompleteFile) Put(range, "live", "1", range.Revision.Value + 1);
        Checkpoint(store, "");
        _twins.FillDisk(KilledWriter.Options.ReserveBytes + (1 << 20));
        Assert.Equal(SweepOutcome.Blocked, sweep.StepOnScarceDisk());
        _twins.EmptyDisk();
        Assert.Equal(SweepOutcome.Advanced, sweep.StepOnScarceDisk());
        Assert.Equal(SweepOutcome.Completed, sweep.StepOnScarceDisk());
        Checkpoint(store, "");
        Assert.False(File.Exists($"{_twins.Directory}/store-1/hlog.log.0"));
    }

    [Fact]
    public void On_a_scarce_disk_a_sweep_frees_the_garbage_in_the_last_file_once_that_is_complete()
    {
        using var store = _twins.Open();
        var (range, sweep) = (store.CreateRange(new RangeIncarnation(1)), store.LogSweep);
        for (var i = 0; !sweep.HasCompleteFile; i++) Put(range, $"{i}", Value, range.Revision.Value + 1);
        for (var i = 0; i < 30; i++) Put(range, "overwritten", Value, range.Revision.Value + 1);
        range.Compact(range.Revision);

        do
        {
            Checkpoint(store, "");
            Assert.NotEqual(SweepOutcome.Blocked, sweep.StepOnScarceDisk());
        }
        while (sweep.IsActive);

        Checkpoint(store, "");
        Assert.False(File.Exists($"{_twins.Directory}/store-1/hlog.log.1"));
    }

    [Fact]
    public void The_check_for_room_does_not_count_kept_tombstones_twice()
    {
        var store = _twins.Open();
        var (range, revision) = (store.CreateRange(new RangeIncarnation(1)), 0UL);
        for (var i = 0; i < 20; i++)
        {
            Put(range, $"{i}{Value}", "", ++revision);
            Delete(range, $"{i}{Value}", ++revision);
        }
        for (var i = 0; i < 18; i++) Put(range, "a", Value, ++revision);
        range.Compact(new Revision(revision));
        using var again = Restart(store);
        _twins.FillDisk(freeBytes: 1 << 20);

        Assert.Equal(SweepOutcome.NeedsCheckpoint, again.LogSweep.Step());
    }

    private GroupStore OpenWithFilesOf(int bytes) => GroupStore.Open(_twins.FileSystem, _twins.Directory,
        new FasterRecordStoreFactory(_twins.FileSystem,
            KilledWriter.Options with { SegmentBytes = bytes, Rest = static () => { } }), NullLogger.Instance);

    private static void Step(GroupStore store) => Assert.NotEqual(SweepOutcome.Blocked, store.LogSweep.Step());

    private GroupStore Restart(GroupStore store)
    {
        Checkpoint(store, "");
        store.Dispose();
        return _twins.Open();
    }

    public void Dispose() => _twins.Dispose();
}
