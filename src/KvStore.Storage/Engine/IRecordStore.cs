using KvStore.Storage.Scrubbing;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Engine;

/// <summary>
/// Write-once records by id: FASTER, or the in-memory twin of simulation. <see cref="Append"/> and
/// checkpoints belong to the apply thread; reads may come from any thread; one reclaim pass at a time
/// on a background worker.
/// </summary>
public interface IRecordStore : IDisposable
{
    /// <summary>What the recovered checkpoint was given; null for a new store.</summary>
    byte[]? RecoveredState { get; }

    /// <summary>
    /// Gives every physical record in log order, dead ones and copies too, from the stored index where it can.
    /// Called before the first append.
    /// </summary>
    void ScanRecovered(RecordScan onRecord);

    /// <summary>The same, but the store may leave out the records that the caller does not need.</summary>
    void ScanRecovered(RecordScan onRecord, CanSkip canSkip) => ScanRecovered(onRecord);

    /// <summary>Whether this start has had to index a part of the log again.</summary>
    bool HasRebuiltIndex => false;

    /// <summary>The memory with which the store finds records by their ids. Any thread may ask.</summary>
    long IndexBytes => 0;

    /// <summary>
    /// Called when the scanned records have proved to match the checkpoint's state. Only then may an index that was
    /// rebuilt from them be kept for the next start.
    /// </summary>
    void CompleteRecovery()
    {
    }

    /// <summary>Announces a bulk load that ends with a checkpoint, so that the store defers no writes.</summary>
    void BeginLoad()
    {
    }

    void Append(in RecordId id, ReadOnlySpan<byte> record);

    /// <summary>
    /// True and the record's bytes (a copy) when it is in memory or was found; false when reclaim has dropped it. May
    /// wait for the disk.
    /// </summary>
    bool TryRead(in RecordId id, out byte[] record);

    /// <summary>
    /// As <see cref="TryRead"/>, but no thread is held while the disk reads. Null: reclaim has dropped it.
    /// </summary>
    ValueTask<byte[]?> ReadAsync(RecordId id);

    /// <summary>Many records together; a missing one is null. 64 at a time is best.</summary>
    void ReadMany(ReadOnlySpan<RecordId> ids, Span<byte[]?> records);

    /// <summary>
    /// As <see cref="ReadMany"/>, but a record that is stored in pieces may be left null. The caller reads those with
    /// <see cref="TryRead"/> as it needs them, because many of them would take too much memory.
    /// </summary>
    void ReadManySmall(ReadOnlySpan<RecordId> ids, Span<byte[]?> records) => ReadMany(ids, records);

    /// <summary>As <see cref="ReadMany"/>, but no thread is held while the disk reads.</summary>
    ValueTask ReadManyAsync(ReadOnlyMemory<RecordId> ids, Memory<byte[]?> records);

    /// <summary>
    /// Cuts here; <paramref name="state"/> is stored with the cut. <paramref name="completed"/> is called once, from
    /// any thread, with null when the checkpoint was made durable and read back, else with the failure, after which the
    /// store takes no more writes; a <see cref="FileSystem.DiskFullException"/> alone is none of these: the store goes
    /// on with its last checkpoint, and another one may be tried. After a <see cref="RecordDamagedException"/> only
    /// this replica stops. False: one is running already.
    /// </summary>
    bool BeginCheckpoint(ReadOnlyMemory<byte> state, Action<Exception?> completed);

    /// <summary>
    /// The same for a state that refers to other files. <paramref name="syncFiles"/> is called on any thread before the
    /// checkpoint is committed, and its <see cref="IOException"/> fails the checkpoint.
    /// </summary>
    bool BeginCheckpoint(ReadOnlyMemory<byte> state, Action syncFiles, Action<Exception?> completed)
    {
        try
        {
            syncFiles();
        }
        catch (IOException failure)
        {
            completed(failure);
            return true;
        }
        return BeginCheckpoint(state, completed);
    }

    /// <summary>
    /// Copies what is live before <paramref name="until"/>, an earlier <see cref="LogEnd"/>, behind the newest record
    /// and begins the log there; the space is given back by the next checkpoint. False: nothing was given back (a
    /// checkpoint has to come first, the disk has no room for the copies, or the store is being closed). To abort,
    /// throw from <paramref name="isLive"/>.
    /// </summary>
    /// <exception cref="RecordDamagedException">The log could not be read: file, offset and error.</exception>
    /// <param name="liveBytes">About how much of the log is live: the copies take no more.</param>
    bool Reclaim(long until, long liveBytes, IsLive isLive);

    /// <summary>The address at which the log's oldest file ends.</summary>
    long OldestFileEnd { get; }

    /// <summary>
    /// Does the same as <see cref="Reclaim"/> up to <see cref="OldestFileEnd"/>, so it needs room only for the live
    /// records of one file. Returns the size of the dropped records, or null if it has done nothing.
    /// </summary>
    /// <exception cref="RecordDamagedException">The log could not be read.</exception>
    long? ReclaimOldestFile(IsLive isLive);

    /// <summary>The address behind the newest record; it only grows. The apply thread's.</summary>
    long LogEnd { get; }

    /// <summary>Bytes of the log between its begin and its tail.</summary>
    long LogBytes { get; }

    /// <summary>
    /// The intact records that the last scan left out because the log marks them as replaced or
    /// abandoned. No checksum covers these marks.
    /// </summary>
    IReadOnlyList<(RecordId Id, byte[] Key)> SkippedRecords => [];

    /// <summary>Verifies the files of the last checkpoint. Null if the store cannot verify them.</summary>
    IScrubTarget? ScrubCheckpoint() => null;

    /// <summary>Verifies the records on disk. Null if the checkpoint's files hold them.</summary>
    /// <param name="isNeeded">Whether readers may still ask for a record.</param>
    IScrubTarget? ScrubRecords(IsLive isNeeded) => null;
}

/// <summary>Whether a record is still reachable: by the index, or newer than its stay's compaction revision.</summary>
public delegate bool IsLive(in RecordId id, ReadOnlySpan<byte> record);

public delegate void RecordScan(in RecordId id, in RecordHead record);

/// <summary>Whether a scan can leave out the records of a stay up to this revision and key length.</summary>
public delegate bool CanSkip(Stay stay, Revision newest, int keyBytesMax);

/// <summary>Opens a group's record store. Kept apart so that simulation can put its twin in.</summary>
public interface IRecordStoreFactory
{
    /// <summary>Opens what the directory's MANIFEST names, or an empty store when there is none.</summary>
    /// <exception cref="StoreDamagedException">A file is missing or damaged.</exception>
    IRecordStore Open(string directory);

    /// <summary>Opens a store that logs when it has to rebuild its index.</summary>
    IRecordStore Open(string directory, ILogger logger) => Open(directory);

    /// <summary>The node's budget for indexes. If it is null, no index page is evicted.</summary>
    IndexBudget? Index => null;

    /// <summary>For stores that hold little: they take the least memory.</summary>
    IRecordStoreFactory ForFewRecords => this;

    /// <summary>
    /// Divides the record memory among this many stores, both those that are open and those that open later. It returns
    /// at once, and does nothing if the number is unchanged.
    /// </summary>
    void ShareAmong(int stores)
    {
    }

    /// <summary>The records that all open stores hold in their record memory, in bytes. Thread-safe.</summary>
    long RecordBytes => 0;

    /// <summary>The memory of the open stores' own indexes that reclaimed records have left. Thread-safe.</summary>
    long SpareIndexBytes => 0;

    /// <summary>Another store has taken the place of one that held much, to which nobody refers any more.</summary>
    void Replaced()
    {
    }

    /// <summary>
    /// What the stores do when nobody has written to the node's log for a while; null: nothing. From any thread, and
    /// quick.
    /// </summary>
    Action? WhenLogIsQuiet => null;

    /// <summary>What the stores do after each write to the node's log, or null. It is quick.</summary>
    Action? WhenLogIsWritten => null;
}
