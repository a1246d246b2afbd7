using System.Collections.Concurrent;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Faster;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Tests reads and restarts at the end of a compressed log file. The tests fill the file with records up to its last
/// byte.
/// </summary>
public sealed class CompressedFileEndTests : IDisposable
{
    private const int FileBytes = 1 << 20, FasterHeaderBytes = 36, RecordBytes = 1024;

    private readonly StoreTwins _twins = new("faster", memoryBytes: 256 << 10);

    public void Dispose() => _twins.Dispose();

    [Fact]
    public void The_last_record_is_found_behind_a_larger_record_with_the_same_hash()
    {
        using var store = Open();
        var last = FillAndCompress(store);
        // Append a larger record to the hash chain of the file's last record. When FASTER follows a chain, it sizes
        // each read by the record that it has just read. Its read of the file's last record therefore extends beyond
        // the end of the file.
        Append(store, IdWithHashOf(last), 32 * RecordBytes);
        for (var i = 1UL; store.LogEnd < 2 * FileBytes; i++) Append(store, IdOf(last.Revision.Value + i), RecordBytes);

        Assert.True(store.TryRead(last, out var record));
        Assert.True(StoredRecord.IsIntact(record, last));
    }

    [Fact]
    public void A_store_whose_checkpoint_ends_with_a_compressed_file_restarts_and_continues()
    {
        RecordId last;
        using (var filled = Open()) last = FillAndCompress(filled);
        var next = IdOf(last.Revision.Value + 1);
        using (var restarted = Open())
        {
            Append(restarted, next, RecordBytes);
            Checkpoint(restarted);
        }

        using var store = Open();
        Assert.All([IdOf(1), last, next], id => Assert.True(store.TryRead(id, out _)));
    }

    private static RecordId IdOf(ulong revision) => new(new RangeIncarnation(1), new Revision(revision), 0);

    /// <summary>Returns another id with the same bucket and the same tag in FASTER's hash table.</summary>
    private static RecordId IdWithHashOf(RecordId id)
    {
        const long TagAndBucket = -1L << 50 | 0xFFFF;
        var comparer = new FasterFunctions.Comparer();
        for (var distance = 1UL << 20; ; distance += 1 << 20)
        {
            var other = IdOf(id.Revision.Value + distance);
            if (((comparer.GetHashCode64(ref other) ^ comparer.GetHashCode64(ref id)) & TagAndBucket) == 0)
                return other;
        }
    }

    /// <returns>The last record of the file.</returns>
    private static RecordId FillAndCompress(IRecordStore store)
    {
        var revision = 0UL;
        while (store.LogEnd < FileBytes)
            Append(store, IdOf(++revision), RecordBytes - (int)(store.LogEnd % RecordBytes));
        Checkpoint(store);
        while (store.Compressor!.HasWork()) store.Compressor.Step();
        Assert.Equal((FileBytes, 0L), ((int)store.LogEnd, store.Compressor.PendingBytes));
        return IdOf(revision);
    }

    private static void Append(IRecordStore store, RecordId id, int logBytes)
    {
        var record = new byte[logBytes - FasterHeaderBytes];
        var value = new byte[record.Length - StoredRecord.BytesOf(0, 0)];
        StoredRecord.Write(record, id, default, RecordKind.Value, [], value, 0);
        store.Append(id, record);
    }

    private static void Checkpoint(IRecordStore store)
    {
        var results = new BlockingCollection<Exception?>();
        Assert.True(store.BeginCheckpoint(default, results.Add));
        Assert.Null(results.Take());
    }

    private IRecordStore Open()
    {
        var store = _twins.Factory.Open(_twins.Directory);
        store.ScanRecovered(static (in _, in _) => { });
        store.CompleteRecovery();
        return store;
    }
}
