using System.Text;
using KvStore.Storage.Engine;
using static KvStore.Storage.Tests.Engine.GroupStoreTests;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Tests how a snapshot reads its records from FASTER's log files, each of which is 1 MiB here.</summary>
public sealed class SequentialReadTests : IDisposable
{
    private const int Keys = 12_000;

    private readonly StoreTwins _twins = new("faster", memoryBytes: 256 << 10);
    private readonly GroupStore _store;
    private readonly RangeStore _range, _other;

    public SequentialReadTests()
    {
        _store = _twins.Open();
        (_range, _other) = (_store.CreateRange(new RangeIncarnation(1)), _store.CreateRange(new RangeIncarnation(2)));
    }

    public void Dispose()
    {
        _store.Dispose();
        _twins.Dispose();
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Consecutive_records_share_their_disk_reads(bool isCompressed)
    {
        Fill();
        if (isCompressed) Compress();
        // Half of the records are then listed by the index, and the others by the journal.
        _range.Compact(new Revision(Keys / 2));
        _twins.NothingIsCached = true;
        var before = _twins.LogReads;

        AssertValues();

        Assert.InRange(_twins.LogReads - before, 1, 100);
    }

    [Theory, InlineData(1, 100), InlineData(50, 3000), InlineData(500, 40_000)]
    public void Records_of_another_range_with_the_same_revisions_are_skipped(int every, int otherBytes)
    {
        Fill(key =>
        {
            if (key % every == 0) Put(_other, $"key-{key}", new string('o', otherBytes), (ulong)key);
        });

        AssertValues();
    }

    [Fact]
    public void Files_may_be_compressed_and_reclaimed_during_the_read()
    {
        Fill(key => Put(_other, "garbage", new string('o', 300), (ulong)key));
        _store.DropRange(_other.Incarnation);

        AssertValues(key =>
        {
            if (key == 100) Compress();
            if (key != Keys / 3) return;
            _store.Reclaim();
            Checkpoint(_store, "");
            Assert.False(File.Exists($"{_twins.Directory}/store-1/hlog.log.1.z"));
        });
    }

    [Theory, InlineData("hlog.log.1"), InlineData("hlog.log.1.z")]
    public void A_corrupt_record_is_reported(string file)
    {
        Fill();
        if (file.EndsWith(".z", StringComparison.Ordinal)) Compress();
        var path = $"{_twins.Directory}/store-1/{file}";
        var content = File.ReadAllBytes(path);
        content.AsSpan(content.Length / 2, 300).Fill(0x55);
        _twins.FileSystem.Overwrite(path, content);

        Assert.Throws<RecordCorruptException>(() => AssertValues());
    }

    private static string ValueOf(int key) => $"value-{key}".PadRight(50 + key % 101, '.');

    private void Fill(Action<int>? beforeKey = null)
    {
        for (var key = 1; key <= Keys; key++)
        {
            beforeKey?.Invoke(key);
            Put(_range, $"key-{key}", ValueOf(key), (ulong)key);
        }
        Checkpoint(_store, "");
    }

    private void Compress()
    {
        while (_store.Compressor!.HasWork()) _store.Compressor.Step();
    }

    private void AssertValues(Action<int>? afterKey = null)
    {
        using var snapshot = _range.Snapshot(null, SnapshotHistory.All);
        var key = 0;
        foreach (var (id, record) in snapshot.Records(Revision.Zero))
        {
            Assert.Equal(ValueOf(++key), Encoding.UTF8.GetString(StoredRecord.Parse(record, id).Value));
            afterKey?.Invoke(key);
        }
        Assert.Equal(Keys, key);
    }
}
