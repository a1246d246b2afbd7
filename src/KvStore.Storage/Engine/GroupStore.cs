using KvStore.Raft;
using KvStore.Storage.Engine.Index;
using KvStore.Storage.Engine.Pieces;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Engine;

/// <summary>
/// All stored data of one replica: a record store, and one <see cref="RangeStore"/> per range incarnation
/// (docs/internals/decisions/record-store.md).
/// </summary>
public sealed class GroupStore : IDisposable
{
    /// <summary>
    /// The minimum log size for a reclaim pass. A pass copies all live records, which is not worthwhile for a smaller
    /// log.
    /// </summary>
    private const long ReclaimBytesMin = 4 << 20;

    private readonly PiecewiseRecordStore _records;
    private readonly IndexResources _space;
    private readonly ILogger _logger;
    /// <summary>The apply thread replaces the dictionary instead of changing it, so any thread may read it.</summary>
    private volatile SortedDictionary<RangeIncarnation, RangeStore> _ranges;
    private readonly ReclaimBoundaries _marks = new();
    private readonly LogSweep _sweep = new();
    private volatile bool _isDisposed;

    private GroupStore(PiecewiseRecordStore records, IndexResources space,
        IEnumerable<(RangeDescription, RangeIndex)> ranges, ReadOnlyMemory<byte>? state, ILogger logger,
        Func<long> verifyCurrent)
    {
        (_records, _space, _ranges, RecoveredState, _logger) = (records, space, [], state, logger);
        (CompactionBacklog, TombstoneBacklog) = (new CompactionBacklog(), new TombstoneBacklog(records));
        foreach (var (range, index) in ranges)
            _ranges.Add(range.Incarnation, new RangeStore(records, range, index, CompactionBacklog, TombstoneBacklog));
        CurrentScrub = new CheckpointScrub(verifyCurrent, () => this, () => _isDisposed);
        CheckpointScrub = records.ScrubCheckpoint();
        RecordScrub = records.ScrubRecords(IsNeeded);
        PageScrub = space.Scrub(() => _ranges.Values);
    }

    /// <summary>The compacted history that the apply thread still has to free.</summary>
    public CompactionBacklog CompactionBacklog { get; }

    /// <summary>The tombstones that the apply thread still has to write.</summary>
    public TombstoneBacklog TombstoneBacklog { get; }

    /// <summary>Verifies the file CURRENT, which selects this store at startup.</summary>
    public IScrubTarget CurrentScrub { get; }

    /// <inheritdoc cref="IRecordStore.ScrubCheckpoint"/>
    public IScrubTarget? CheckpointScrub { get; }

    /// <summary>Verifies the records on disk. Null if the checkpoint's files hold them.</summary>
    public IScrubTarget? RecordScrub { get; }

    /// <summary>Verifies the index pages on disk.</summary>
    public IScrubTarget PageScrub { get; }

    /// <summary>
    /// Opens the store that the directory's CURRENT file names, or creates an empty store, and loads the index.
    /// </summary>
    /// <exception cref="IOException">The store is corrupt. The message names the file and the remedy, and only this
    /// replica stops.</exception>
    public static GroupStore Open(IFileSystem fileSystem, string directory, IRecordStoreFactory factory, ILogger logger)
    {
        fileSystem.CreateDirectory(directory);
        // The files must be durable before they are relied on. An earlier process may have renamed CURRENT or MANIFEST
        // into place and then failed to sync the directory.
        fileSystem.SyncDirectory(directory);
        var current = CurrentStore.Read(fileSystem, directory);
        if (fileSystem.DirectoryExists($"{directory}/{current}")) fileSystem.SyncDirectory($"{directory}/{current}");
        CurrentStore.DeleteOthers(fileSystem, directory, current);
        return OpenAt($"{directory}/{current}", fileSystem, factory, logger);
    }

    /// <summary>The caller's opaque state that was stored with the last checkpoint, or null for a new store.</summary>
    public ReadOnlyMemory<byte>? RecoveredState { get; }

    /// <summary>The number of records written since the store was opened. Only the apply thread may read it.</summary>
    public long WrittenRecords => _records.Appended;

    /// <summary>The store's ranges, ordered by range incarnation.</summary>
    public IReadOnlyCollection<RangeStore> Ranges => _ranges.Values;

    /// <summary>Creates a new, empty range.</summary>
    public RangeStore CreateRange(RangeIncarnation incarnation) => CreateRange(RangeDescription.New(incarnation));

    /// <summary>
    /// Creates a range from its description in a Raft snapshot. The caller fills it with
    /// <see cref="RangeStore.Restore"/>, and its revision is published when all records have been restored.
    /// </summary>
    public RangeStore CreateRange(RangeDescription description)
    {
        Invariant.That(!_ranges.ContainsKey(description.Incarnation), "a range incarnation is never reused");
        var index = new RangeIndex(_space, new KeyBounds(description.Start, description.End),
            new KeyIndex(_space.NewTables()), loaded: null);
        var range = new RangeStore(_records, description with { Revision = Revision.Zero }, index, CompactionBacklog,
            TombstoneBacklog);
        _ranges = new SortedDictionary<RangeIncarnation, RangeStore>(_ranges) { { description.Incarnation, range } };
        return range;
    }

    public RangeStore? FindRange(RangeIncarnation incarnation) => _ranges.GetValueOrDefault(incarnation);

    /// <summary>
    /// Restricts a range to the keys [start, end) after a split. The other records become garbage. Every later read of
    /// the former store throws <see cref="SnapshotEndedException"/>.
    /// </summary>
    /// <returns>The store that replaces the former one, with the same range incarnation.</returns>
    public RangeStore NarrowRange(RangeIncarnation incarnation, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end)
    {
        var narrowed = _ranges[incarnation].Narrow(start, end);
        _ranges = new SortedDictionary<RangeIncarnation, RangeStore>(_ranges) { [incarnation] = narrowed };
        return narrowed;
    }

    /// <summary>Removes a range. Its snapshots become invalid, and its records become garbage.</summary>
    public void DropRange(RangeIncarnation incarnation)
    {
        if (FindRange(incarnation) is not { } range) return;
        var ranges = new SortedDictionary<RangeIncarnation, RangeStore>(_ranges);
        ranges.Remove(incarnation);
        _ranges = ranges;
        range.End();
        _space.Release(range.Index);
    }

    /// <summary>
    /// Writes the rest of the <see cref="TombstoneBacklog"/> and starts a checkpoint of the current state. Only the
    /// apply thread may call it. The result and the callback have the same meaning as for the record store's
    /// checkpoint.
    /// </summary>
    public bool BeginCheckpoint(ReadOnlyMemory<byte> state, Action<Exception?> completed)
    {
        foreach (var range in _ranges.Values)
            Invariant.That(range.Written == range.Revision,
                "a checkpoint is cut between entries, when all that was written is published");
        TombstoneBacklog.Write(recordsMax: long.MaxValue);
        var mark = _marks.Add(_records, _ranges.Values);
        var ranges = _ranges.Values.Select(r => new StoredRange(r.Description, r.Keys, r.Bytes));
        var (catalog, syncPages, pagesSaved) = _space.BeginCheckpoint(_ranges.Values);
        var encoded = new GroupStoreState([.. ranges], state) { Catalog = catalog }.Encode();
        var hasBegun = _records.BeginCheckpoint(encoded, syncPages, failure =>
        {
            if (failure is null) pagesSaved();
            _marks.Settle(mark, isDurable: failure is null);
            completed(failure);
        });
        if (!hasBegun) _marks.Settle(mark, isDurable: false);
        return hasBegun;
    }

    /// <summary>
    /// Whether index pages were rebuilt at startup. A checkpoint should then save them for the next startup.
    /// </summary>
    public bool HasRebuiltPages => _space.HasRebuiltPages;

    /// <summary>Whether garbage has made the log at least twice as large as its live records.</summary>
    public bool NeedsReclaim
    {
        get
        {
            return _records.LogBytes >= ReclaimBytesMin && _records.LogBytes >= 2 * LiveLogBytes;
        }
    }

    /// <summary>
    /// Runs one reclaim pass, on a background worker. Returns false if no space was freed, in which case the caller may
    /// retry after the next checkpoint (<see cref="IRecordStore.Reclaim"/>).
    /// </summary>
    public bool Reclaim() => Reclaim(memoryBytes: long.MaxValue);

    /// <inheritdoc cref="Reclaim()"/>
    /// <param name="memoryBytes">The memory that the pass may take. With too little, it reads more index pages.</param>
    public bool Reclaim(long memoryBytes) => RunPass(Tombstones.Drop, memoryBytes, (owners, isLive) =>
    {
        if (_marks.Nearest(owners) is not { } until || !_records.Reclaim(until, LiveLogBytes, isLive)) return null;
        _sweep.Reset();
        return until;
    });

    /// <summary>Whether a <see cref="LogSweep"/> is in progress. Only the background worker may read it.</summary>
    public bool IsSweeping => _sweep.Covers(_records.OldestFileEnd);

    /// <summary>Whether a sweep would free enough space to justify its I/O on a nearly full disk.</summary>
    public bool IsWorthSweeping => _records.OldestFileEnd <= _records.LogEnd
        && _sweep.Gain(SlackBytes) >= Math.Max(ReclaimBytesMin, _records.LogBytes / 16);

    /// <summary>
    /// Takes the next step of a <see cref="LogSweep"/>, or the first of a new one, on the background worker. The next
    /// checkpoint deletes the reclaimed file. Returns false if the step needs a checkpoint or more room first.
    /// </summary>
    public bool Sweep()
    {
        if (!IsSweeping) _sweep.Begin(_records.LogEnd, SlackBytes);
        return RunPass(Tombstones.Keep, memoryBytes: 0, (_, isLive) =>
        {
            var until = _records.OldestFileEnd;
            if (_records.ReclaimOldestFile(isLive) is not { } dropped) return null;
            _sweep.Advance(dropped);
            return until;
        });
    }

    /// <summary>
    /// A pass that does not cover the copies of earlier passes must keep all tombstones. Otherwise, the copy of a
    /// deleted key could outlive its tombstone, and the key would reappear at the next start.
    /// </summary>
    private enum Tombstones { Drop, Keep }

    /// <param name="tombstones">What happens to tombstones that no reader can reach.</param>
    /// <param name="pass">Returns the address at which the log now begins, or null if it has done nothing.</param>
    private bool RunPass(Tombstones tombstones, long memoryBytes,
        Func<(RangeStore Range, Revision Dropped)[], IsLive, long?> pass)
    {
        // Each range's compaction revision is read once, before the pass. Records that a later compaction drops
        // therefore stay live for this pass, and no copy of a dead record outlives its tombstone.
        var ranges = _ranges;
        var owners = ranges.Values.Select(range => (Range: range, Dropped: range.DroppedThrough)).ToArray();
        // A single file of the log has too few records to be worth a pass over the index.
        var collects = tombstones == Tombstones.Drop
            && owners.Sum(owner => owner.Range.Keys) * RecordIdSet.BytesPerIdMax <= memoryBytes;
        using var reserved = new ReservedMemory(_space.Budget);
        var collected = Array.ConvertAll(owners, owner => collects && owner.Range.Index.MayReadDisk
            ? new Lazy<RecordIdSet>(() => Collect(owner.Range, owner.Dropped)) : null);
        var before = _records.LogBytes;
        var hasCopied = false;
        try
        {
            if (pass(owners, IsLive) is not { } until) return false;
            StoreLog.Reclaimed(_logger, before, _records.LogBytes);
            _marks.ForgetThrough(until);
            return true;
        }
        catch (Exception changed) when (changed is RangesChangedException or SnapshotEndedException)
        {
            return false;
        }
        finally
        {
            if (hasCopied) _marks.Clear();
        }

        RecordIdSet Collect(RangeStore range, Revision dropped)
        {
            reserved.Add(range.Keys * RecordIdSet.BytesPerIdMax);
            return range.Index.CollectRecords(dropped);
        }

        bool IsLive(in RecordId id, ReadOnlySpan<byte> record)
        {
            var isKept = tombstones == Tombstones.Keep && StoredRecord.Parse(record, id).IsTombstone;
            // The records of a range incarnation may belong to several ranges: the original range and those split off
            // it.
            for (var i = 0; i < owners.Length; i++)
                if (owners[i].Range.MayReach(id, record, isKept ? Revision.Zero : owners[i].Dropped, collected[i]))
                    return hasCopied = true;
            // A range that was created during the pass may need the record. The log's begin address has not moved yet,
            // so the pass can be aborted.
            return ReferenceEquals(ranges, _ranges) ? false : throw new RangesChangedException();
        }
    }

    /// <summary>
    /// Creates an empty store in a new directory next to the current store, to be filled from a Raft snapshot.
    /// <see cref="SnapshotInstall.Commit"/> switches CURRENT to the new store.
    /// </summary>
    public static SnapshotInstall BeginInstall(IFileSystem fileSystem, string directory, IRecordStoreFactory factory,
        ILogger logger)
    {
        fileSystem.CreateDirectory(directory);
        var name = CurrentStore.NameOfNext(fileSystem, directory);
        var store = OpenAt($"{directory}/{name}", fileSystem, factory, logger);
        store._records.BeginLoad();
        return new SnapshotInstall(fileSystem, directory, name, store);
    }

    public void Dispose()
    {
        _isDisposed = true;
        foreach (var range in _ranges.Values) range.End();
        _records.Dispose();
        _space.Dispose();
    }

    private bool IsNeeded(in RecordId id, ReadOnlySpan<byte> record)
    {
        try
        {
            foreach (var range in _ranges.Values)
                if (id.Revision <= range.Revision && range.MayReach(id, record, range.DroppedThrough)) return true;
            return false;
        }
        catch (SnapshotEndedException)
        {
            // The range that the record belongs to has just been dropped.
            return false;
        }
    }

    /// <summary>
    /// The estimated log space of all readable records, with a quarter added for FASTER's headers and padding.
    /// </summary>
    private long LiveLogBytes => _ranges.Values.Sum(range => range.RecordBytes) * 5 / 4;

    /// <summary>The part of the log that is garbage, headers or padding.</summary>
    private long SlackBytes => _records.LogBytes - _ranges.Values.Sum(range => range.RecordBytes);

    private static GroupStore OpenAt(string directory, IFileSystem fileSystem, IRecordStoreFactory factory,
        ILogger logger)
    {
        fileSystem.CreateDirectory(directory);
        var records = new PiecewiseRecordStore(factory.Open(directory, logger));
        var space = new IndexResources(fileSystem, directory, factory.Index
            ?? IndexBudget.Unlimited(), records, logger);
        try
        {
            var state = records.RecoveredState is { } bytes ? Decode(directory, bytes) : null;
            var stored = state?.Ranges ?? [];
            var indexes = new StoreRecovery(directory, records, space, stored, logger).Run(state?.Catalog ?? default);
            records.CompleteRecovery();
            return new GroupStore(records, space, stored.Select(range => range.Description).Zip(indexes),
                state?.NodeState, logger, () => CurrentStore.Verify(fileSystem, directory));
        }
        catch
        {
            space.Dispose();
            records.Dispose();
            throw;
        }
    }

    private static GroupStoreState Decode(string directory, byte[] state)
    {
        try
        {
            return GroupStoreState.Decode(state);
        }
        catch (EndOfStreamException)
        {
            throw new StoreCorruptException(directory, "the state in the checkpoint is malformed");
        }
    }

    private sealed class RangesChangedException : Exception;
}
