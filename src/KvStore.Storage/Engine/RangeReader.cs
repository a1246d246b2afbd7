using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine;

/// <summary>
/// What readers see of the multi-version data of one stay: published revisions alone, from any thread, lock-free
/// against the apply thread, which writes by <see cref="RangeStore"/>.
/// </summary>
public abstract class RangeReader
{
    private protected readonly IRecordStore _records;
    private protected readonly Pins _pins = new();
    private protected readonly RangeIndex _index;
    private protected readonly RangeDescription _description;

    /// <summary>Readers filter by it; it is written after everything that it makes visible.</summary>
    private protected ulong _published;
    /// <summary>
    /// Written before anything below it is dropped, so that a reader who missed a version sees why. Never above
    /// <see cref="_published"/>.
    /// </summary>
    private protected ulong _compacted;
    /// <summary>
    /// How far the index was really dropped: at most <see cref="_compacted"/>, held back by pins. Written after the
    /// drop was done (rule 2 of reclaim depends on it).
    /// </summary>
    private protected ulong _dropped;
    /// <summary>
    /// Set before anything of a dropped range is reclaimed, so that a reader who misses a record sees why.
    /// </summary>
    private protected volatile bool _hasEnded;
    /// <summary>
    /// Set before a split hides keys in the index. A reader looks at it after each lookup, so that it never takes a
    /// hidden key for a missing one.
    /// </summary>
    private protected volatile bool _wasSplit;
    /// <summary>Set from the end of a compaction's first step until its last step is done.</summary>
    private protected volatile bool _isInBacklog;

    private protected RangeReader(IRecordStore records, RangeDescription description, RangeIndex index)
    {
        (_records, _description, _index) = (records, description, index);
        _published = description.Revision.Value;
        _compacted = _dropped = description.CompactRevision.Value;
    }

    public Stay Stay => _description.Stay;
    /// <summary>The newest published revision.</summary>
    public Revision Revision => new(Volatile.Read(ref _published));
    /// <summary>History below this is gone.</summary>
    public Revision CompactRevision => new(Volatile.Read(ref _compacted));
    /// <summary>Keys that exist (newest version, deleted ones not counted).</summary>
    public long Keys => Index.Tables.LiveKeys;
    /// <summary>Live bytes of keys and values (newest versions).</summary>
    public long Bytes => Index.Tables.LiveBytes;
    /// <summary>Bytes of all records that can be read, older versions and tombstones included.</summary>
    public long RecordBytes => Index.Tables.RecordBytes;
    /// <summary>Bytes of older versions and tombstones alone: what compaction could drop.</summary>
    public long HistoryBytes => Math.Max(0, RecordBytes - Bytes - Keys * StoredRecord.HeaderBytes);
    /// <summary>Whether <see cref="HistoryBytes"/> includes compacted history that the next steps will free.</summary>
    public bool IsFreeingHistory => _isInBacklog;
    /// <summary>Whether the index still has keys that a split has given to another range.</summary>
    public bool HasHiddenKeys => Index.Resident.HasHiddenKeys;
    /// <summary>What a RaftSnapshot's receiver needs to create the same range.</summary>
    public RangeDescription Description => _description with { Revision = Revision, CompactRevision = CompactRevision };

    /// <summary>
    /// The compaction that would bring the history within the range's share of the <see cref="IndexBudget"/>, with an
    /// eighth to spare. Null if the history fits, or if such a compaction has just been applied.
    /// </summary>
    public Revision? CompactionForMemory
    {
        get
        {
            var (dropped, bytes, bytesMax) = (DroppedThrough, Index.Tables.HistoryBytes, Index.Budget.HistoryBytesMax);
            if (bytes <= bytesMax || _isInBacklog) return null;
            var (compacted, newest) = (CompactRevision.Value, Revision.Value);
            var kept = (ulong)((newest - dropped.Value) * 0.875 * bytesMax / bytes);
            return newest - compacted > kept + kept / 16 ? new Revision(newest - kept) : null;
        }
    }

    internal Revision DroppedThrough => new(Volatile.Read(ref _dropped));
    internal RangeIndex Index => _index;
    internal IntervalCounts Counts { get; } = new();

    /// <summary>
    /// As <see cref="RangeSnapshot.Count"/> on a snapshot from <see cref="Snapshot"/>, but cheap for the rest of an
    /// interval that was recently counted at the same revision.
    /// </summary>
    public long Count(RangeSnapshot snapshot, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) =>
        Counts.Count(snapshot, start, end);

    /// <summary>The newest published version (null revision) or the one at a revision.</summary>
    /// <exception cref="CompactedException">at &lt; CompactRevision.</exception>
    /// <exception cref="FutureRevisionException">at &gt; Revision.</exception>
    /// <exception cref="SnapshotEndedException">The range was dropped and its records are reclaimed.</exception>
    /// <exception cref="RecordDamagedException">The record is not what was written.</exception>
    public bool TryGet(ReadOnlySpan<byte> key, Revision? at, out KeyValue value)
    {
        while (TryFind(key, at, out var found))
        {
            if (_records.TryRead(found.Id, out byte[] record))
            {
                value = Read(record, found.Id, key);
                return true;
            }
            RequireReclaimed(key, found);
        }
        value = default;
        return false;
    }

    /// <summary>
    /// As <see cref="TryGet"/>, but no thread is held while the disk reads. Null: there is no such key.
    /// </summary>
    /// <inheritdoc cref="TryGet"/>
    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, Revision? at) =>
        Index.CachePagesAsync(key) is { } caching ? GetAfterAsync(caching, key, at) : FindAndReadAsync(key, at);

    private async ValueTask<KeyValue?> GetAfterAsync(Task caching, ReadOnlyMemory<byte> key, Revision? at)
    {
        await caching.ConfigureAwait(false);
        return await FindAndReadAsync(key, at).ConfigureAwait(false);
    }

    private ValueTask<KeyValue?> FindAndReadAsync(ReadOnlyMemory<byte> key, Revision? at)
    {
        if (!TryFind(key.Span, at, out var found)) return default;
        var read = _records.ReadAsync(found.Id);
        if (!read.IsCompletedSuccessfully) return GetAsync(key, at, found, read);
        return read.Result is { } record
            ? new ValueTask<KeyValue?>(Read(record, found.Id, key.Span)) : GetAsync(key, at, found, default);
    }

    private async ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, Revision? at, Found found,
        ValueTask<byte[]?> read)
    {
        while (true)
        {
            if (await read.ConfigureAwait(false) is { } record) return Read(record, found.Id, key.Span);
            RequireReclaimed(key.Span, found);
            if (!TryFind(key.Span, at, out found)) return null;
            read = _records.ReadAsync(found.Id);
        }
    }

    /// <summary>A version that a reader saw, and the index that it saw it in.</summary>
    private readonly record struct Found(RangeIndex Index, RecordId Id, int Lineage, Revision At);

    private bool TryFind(ReadOnlySpan<byte> key, Revision? at, out Found found)
    {
        while (true)
        {
            var index = Index;
            var published = Revision;
            var revision = at ?? published;
            if (revision > published) throw new FutureRevisionException(revision, published);
            bool isFound = index.TryFind(key, revision, out var version);
            ThrowIfSplit(revision);
            if (revision >= CompactRevision)
            {
                bool isThere = isFound && !version.IsTombstone;
                found = isThere ? new Found(index, IdOf(version), version.Lineage, revision) : default;
                return isThere;
            }
            if (at is not null) throw new CompactedException(revision, CompactRevision);
        }
    }

    /// <summary>A record that is not there has to have been reclaimed meanwhile: then the reader asks again.</summary>
    private void RequireReclaimed(ReadOnlySpan<byte> key, in Found found)
    {
        if (_hasEnded) throw new SnapshotEndedException(found.At);
        if (found.Index == Index
            && found.Index.Contains(key, found.Id.Revision, found.Id.Sub, found.Lineage, DroppedThrough))
            throw Missing(found.Id);
    }

    /// <summary>
    /// The values of many keys. Those that are not in memory are read from the disk together, and no thread is held
    /// meanwhile.
    /// </summary>
    /// <param name="keys">At most 64 are best.</param>
    /// <param name="values">Null: the key does not exist. As long as <paramref name="keys"/>.</param>
    /// <param name="bytesMax">So many bytes of values are read, but for the last one.</param>
    /// <param name="at">A published revision, or null for the newest value of each key.</param>
    /// <returns>
    /// How many of the keys were read: all, or as many as <paramref name="bytesMax"/> allowed, at least one.
    /// </returns>
    /// <exception cref="CompactedException">at &lt; CompactRevision.</exception>
    /// <exception cref="SnapshotEndedException">The range was dropped and its records are reclaimed.</exception>
    /// <exception cref="RecordDamagedException">A record is not what was written.</exception>
    public ValueTask<int> GetManyAsync(ReadOnlyMemory<ReadOnlyMemory<byte>> keys, Memory<KeyValue?> values,
        int bytesMax, Revision? at = null)
    {
        List<Task>? caching = null;
        for (var i = 0; i < keys.Length && Index.MayReadDisk; i++)
            if (Index.CachePagesAsync(keys.Span[i]) is { } task) (caching ??= []).Add(task);
        return caching is null
            ? FindAndReadManyAsync(keys, values, bytesMax, at) : GetManyAfterAsync(caching, keys, values, bytesMax, at);
    }

    private async ValueTask<int> GetManyAfterAsync(List<Task> caching, ReadOnlyMemory<ReadOnlyMemory<byte>> keys,
        Memory<KeyValue?> values, int bytesMax, Revision? at)
    {
        await Task.WhenAll(caching).ConfigureAwait(false);
        return await FindAndReadManyAsync(keys, values, bytesMax, at).ConfigureAwait(false);
    }

    private ValueTask<int> FindAndReadManyAsync(ReadOnlyMemory<ReadOnlyMemory<byte>> keys, Memory<KeyValue?> values,
        int bytesMax, Revision? at)
    {
        var (asked, found) = FindMany(keys.Span, values.Span, bytesMax, at);
        var read = _records.ReadManyAsync(found.Ids.AsMemory(0, found.Count), found.Records);
        if (!read.IsCompletedSuccessfully) return GetManyAsync(keys, values, asked, found, read);
        TakeMany(keys.Span, values.Span, found);
        return new ValueTask<int>(asked);
    }

    private async ValueTask<int> GetManyAsync(ReadOnlyMemory<ReadOnlyMemory<byte>> keys, Memory<KeyValue?> values,
        int asked, FoundRecords found, ValueTask read)
    {
        await read.ConfigureAwait(false);
        TakeMany(keys.Span, values.Span, found);
        return asked;
    }

    /// <param name="Ids">Of the keys that exist.</param>
    /// <param name="Places">Which keys these are.</param>
    /// <param name="Records">Their records, once they were read.</param>
    /// <param name="At">The revision that the caller asked for, if any.</param>
    private readonly record struct FoundRecords(int Count, RecordId[] Ids, int[] Places, byte[]?[] Records,
        Revision? At);

    private (int Asked, FoundRecords Found) FindMany(ReadOnlySpan<ReadOnlyMemory<byte>> keys, Span<KeyValue?> values,
        int bytesMax, Revision? at)
    {
        var (ids, places) = (new RecordId[keys.Length], new int[keys.Length]);
        Prefetch(keys[..Math.Min(keys.Length, RangeStore.TouchedMax)]);
        while (true)
        {
            var (index, published) = (Index, at ?? Revision);
            var (asked, found, bytes) = (0, 0, 0L);
            for (; asked < keys.Length && (asked == 0 || bytes < bytesMax); asked++)
            {
                values[asked] = null;
                if (!index.TryFind(keys[asked].Span, published, out var version) || version.IsTombstone) continue;
                ids[found] = IdOf(version);
                places[found++] = asked;
                bytes += version.ValueLength;
            }
            ThrowIfSplit(published);
            if (published >= CompactRevision)
                return (asked, new FoundRecords(found, ids, places, new byte[]?[found], at));
            if (at is not null) throw new CompactedException(published, CompactRevision);
        }
    }

    private void Prefetch(ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        if (keys.Length < 2) return;
        Span<ulong> hashes = stackalloc ulong[keys.Length];
        for (var i = 0; i < keys.Length; i++) hashes[i] = KeyHash.Of(keys[i].Span);
        Index.Resident.Touch(hashes);
    }

    private void TakeMany(ReadOnlySpan<ReadOnlyMemory<byte>> keys, Span<KeyValue?> values, in FoundRecords found)
    {
        for (var i = 0; i < found.Count; i++)
        {
            var place = found.Places[i];
            var key = keys[place].Span;
            // Reclaimed meanwhile: there is a newer version, or the range has ended.
            values[place] = found.Records[i] is { } record ? Read(record, found.Ids[i], key)
                : TryGet(key, found.At, out var newer) ? newer : null;
        }
    }

    /// <summary>
    /// A consistent view, O(1) to take. It pins history against compaction until it is disposed. Its owner sees to that
    /// within 60 s, or as long as a follower takes a RaftSnapshot from it.
    /// </summary>
    /// <param name="at">The revision; null: the newest published.</param>
    /// <param name="history">What it keeps from being dropped.</param>
    /// <exception cref="CompactedException">at &lt; CompactRevision.</exception>
    /// <exception cref="FutureRevisionException">at &gt; Revision.</exception>
    /// <exception cref="SnapshotEndedException">The range was split or dropped, or its store is closed.</exception>
    public RangeSnapshot Snapshot(Revision? at = null, SnapshotHistory history = SnapshotHistory.None)
    {
        RangeDescription? description = null;
        RangeIndex? index = null;
        var pin = _pins.Take(() =>
        {
            index = Index;
            description = Description;
            var revision = at ?? description.Revision;
            if (_hasEnded) throw new SnapshotEndedException(revision);
            if (revision > description.Revision) throw new FutureRevisionException(revision, description.Revision);
            if (revision < description.CompactRevision)
                throw new CompactedException(revision, description.CompactRevision);
            description = description with { Revision = revision };
            return history == SnapshotHistory.All ? description.CompactRevision : revision;
        });
        return new RangeSnapshot(_records, index!, description!, pin);
    }

    /// <summary>
    /// A view of the newest published revision that has every record since an earlier one
    /// (<see cref="RangeSnapshot.RecordsAfter"/>), whatever was compacted meanwhile. Null: the earlier one has ended.
    /// </summary>
    public RangeSnapshot? SnapshotAfter(RangeSnapshot earlier)
    {
        if (earlier.Fork() is not { } pin) return null;
        pin.MoveTo(earlier.Revision);
        return new RangeSnapshot(_records, Index, Description, pin);
    }

    /// <summary>
    /// Reads all writes after a revision, in order, now and as they come. What lies behind its position stays until it
    /// is disposed, which its owner sees to within 60 s (docs/guide/watches.md).
    /// </summary>
    /// <param name="after">The revision before the first that is wanted.</param>
    /// <exception cref="CompactedException">after &lt; CompactRevision.</exception>
    /// <exception cref="FutureRevisionException">after &gt; Revision.</exception>
    /// <exception cref="SnapshotEndedException">The range was dropped or its store is closed.</exception>
    public WriteCursor ReadWrites(Revision after)
    {
        RangeDescription? description = null;
        RangeIndex? index = null;
        var pin = _pins.Take(() =>
        {
            index = Index;
            description = Description;
            if (_hasEnded) throw new SnapshotEndedException(after);
            if (after > description.Revision) throw new FutureRevisionException(after, description.Revision);
            if (after < description.CompactRevision) throw new CompactedException(after, description.CompactRevision);
            return after;
        });
        return new WriteCursor(_records, index!, description!, pin, index!.Resident.JournalStart);
    }

    /// <summary>
    /// Whether a key had no put or delete after <paramref name="since"/> and up to <paramref name="through"/>. False if
    /// <paramref name="since"/> is compacted or is greater than <paramref name="through"/>.
    /// </summary>
    public bool IsUnchanged(ReadOnlySpan<byte> key, Revision since, Revision through)
    {
        var isChanged = since != through
            && Index.TryFind(key, through, out var version) && version.Modified > since.Value;
        // The compaction revision is read last, because a compaction may have dropped the key's tombstone meanwhile.
        return !isChanged && since <= through && since >= CompactRevision && !_wasSplit;
    }

    /// <summary>The same for all keys of [start, end). An empty end is that of the range.</summary>
    /// <param name="visit">Called once for each key that is examined, equally often on every replica.</param>
    public bool IsUnchanged(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, Revision since, Revision through,
        Action? visit = null)
    {
        if (since > through || since < CompactRevision) return false;
        if (since == through) return true;
        var pin = _pins.Take(() => since);
        try
        {
            // A compaction that preceded the pin is visible now, and a later one drops nothing after the pin.
            var compacted = CompactRevision;
            return since >= compacted
                && !new ChangeSearch(Index, start, end, since, through).FindsChange(compacted, visit) && !pin.HasEnded
                && !_wasSplit;
        }
        finally
        {
            pin.Release();
        }
    }

    private void ThrowIfSplit(Revision at)
    {
        if (_wasSplit) throw new SnapshotEndedException(at);
    }

    /// <summary>The memory that the index has freed and keeps for later writes.</summary>
    public long SpareIndexBytes => Index.Tables.SpareBytes;

    internal RecordId IdOf(in VersionSlot version) => _description.IdOf(version);

    internal static KeyValue Read(byte[] bytes, in RecordId id, ReadOnlySpan<byte> key)
    {
        var record = StoredRecord.Parse(bytes, id);
        if (!record.Key.SequenceEqual(key))
            throw new RecordDamagedException(
                $"record (range incarnation {id.Stay.Value}, revision {id.Revision}, sub {id.Sub}) belongs to another "
                + "key; the replica must be rebuilt") { IsConfined = true };
        var memory = bytes.AsMemory(StoredRecord.HeaderBytes);
        return new KeyValue(memory[..key.Length], memory.Slice(key.Length, record.Value.Length), record.Create,
            record.Modified, record.Version, record.Lease, record.IsTombstone)
        {
            Deadline = record.Deadline, LeaseDeadline = record.LeaseDeadline,
        };
    }

    internal static RecordDamagedException Missing(in RecordId id) =>
        new(
            $"record (range incarnation {id.Stay.Value}, revision {id.Revision}, sub {id.Sub}) is in the index but not "
            + "in the store; the replica must be rebuilt") { IsConfined = true };
}
