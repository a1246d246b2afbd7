using KvStore.Storage.Engine;
using static KvStore.Storage.Tests.Engine.GroupStoreTests;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Reclaiming FASTER's log one file at a time. The files have 1 MiB.</summary>
public sealed class LogSweepTests : IDisposable
{
    private static readonly string Value = new('v', 20_000);
    private readonly StoreTwins _twins = new("faster");

    private int LogFiles => Directory.GetFiles(_twins.Directory, "hlog.log.*", SearchOption.AllDirectories).Length;

    [Fact]
    public void A_sweep_frees_the_files_of_deleted_keys_when_the_disk_has_no_room_for_an_ordinary_pass()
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
            Assert.True(store.IsWorthSweeping);
            Assert.False(store.Sweep());
            _twins.FillDisk(freeBytes: 2 << 20);
            Checkpoint(store, "");
            Assert.False(store.Reclaim());
            while (store.IsSweeping)
            {
                Assert.True(store.Sweep());
                Checkpoint(store, "");
                Assert.InRange(LogFiles, 1, before + 1);
            }
            Assert.InRange(LogFiles, 1, before * 3 / 4);
            Assert.False(store.IsWorthSweeping);
        }

        using var again = _twins.Open();
        var recovered = Assert.Single(again.Ranges);
        for (var i = 0; i < 900; i++) Assert.Equal(i % 3 == 0 ? null : Value, Get(recovered, $"{i}"));
    }

    [Fact]
    public void A_deleted_key_stays_deleted_when_a_sweep_has_passed_its_tombstone_but_not_its_copy()
    {
        using (var store = _twins.Open())
        {
            var (range, revision) = (store.CreateRange(new RangeIncarnation(1)), 0UL);
            Put(range, "deleted", "1", ++revision);
            for (var i = 0; i < 200; i++)
                if (i == 70) Delete(range, "deleted", ++revision);
                else Put(range, $"{i}", Value, ++revision);
            Checkpoint(store, "");
            Assert.True(store.Sweep());
            range.Compact(new Revision(revision));
            Assert.True(store.Sweep());
            Checkpoint(store, "");
        }

        using var again = _twins.Open();
        Assert.Null(Get(Assert.Single(again.Ranges), "deleted"));
    }

    public void Dispose() => _twins.Dispose();
}
