using KvStore.Storage.Engine.Index.Paging;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// The index of one range (docs/internals/decisions/paged-index.md). Keys with history are in memory, in a
/// <see cref="KeyIndex"/>. Once many keys have no history, an <see cref="IndexSweep"/> moves them to
/// <see cref="PagedKeys"/>, and a write loads a key back. A key that is in memory has all of its versions there. There
/// is one writer, and readers take no locks. Every method that looks up keys can block on the disk and throw
/// <see cref="RecordCorruptException"/>.
/// </summary>
/// <remarks>
/// A reader looks in memory first and in the pages second. It cannot miss a key, because a key is written to the pages
/// before it is removed from memory. If the pages return a version newer than the reader's revision, that revision was
/// compacted during the read, which the caller must check for. On Arm64, the removal is a release and the lookup in
/// memory ends with a read barrier, so a reader that has seen the removal also sees the new pages.
/// </remarks>
internal sealed class RangeIndex(IndexResources space, KeyBounds bounds, KeyIndex resident, PagedKeys? loaded)
{
    /// <summary>The writer reads at this revision, which includes its unpublished writes.</summary>
    public static readonly Revision Newest = new(EmptySubtrees.Never - 1);

    /// <summary>
    /// Keys start to move from memory to index pages when those that can be moved take a tenth (1 / this value) of the
    /// memory of all keys. The pass that moves them examines twenty keys per write to the range, so it finishes before
    /// the next pass is due.
    /// </summary>
    private const int SettledShare = 10;
    private const int WritesPerRebalance = 4096;
    /// <summary>
    /// In-memory index tables below this size are never replaced by empty ones to free memory, however small the budget
    /// is. The value exceeds the size of empty tables, so that those never count as oversized.
    /// </summary>
    private const long OversizedBytesMin = 4 << 10;

    /// <summary>
    /// The in-memory index. It is replaced only while it is empty, and the old instance is never written again.
    /// </summary>
    private volatile KeyIndex _resident = resident;
    private KeyBounds _bounds = bounds;
    /// <summary>
    /// The index pages. Null until keys are first moved out of memory, so small ranges pay nothing for paging.
    /// </summary>
    private volatile PagedKeys? _paged = loaded;
    private IndexSweep? _sweep;
    /// <summary>Not null while the keys at a snapshot's compaction revision arrive.</summary>
    private CompactedKeyLoad? _load;
    private long _writes, _writesAtStep;

    public KeyIndex Resident => _resident;
    public PagedKeys? Paged => _paged;
    public IndexBudget Budget { get; } = space.Budget;

    /// <summary>
    /// The tables of the in-memory index. Their totals cover the whole range, including its paged keys.
    /// </summary>
    public IndexTables Tables { get; private set; } = resident.Tables;

    /// <summary>Whether a lookup could have to wait for the disk.</summary>
    public bool MayReadDisk => _paged is not null && Budget.HasPagesOnDisk;

    // ---- Writer thread only ----

    /// <summary>Whether <see cref="Sweep"/> has work to do.</summary>
    public bool IsSweepDue => _sweep is not null
        || (Tables.Entries.Count == 0 ? IsIdleAndOversized
            : (Tables.SettledBytes >= Math.Max(Budget.SettledBytesMax, Tables.EntryBytes / SettledShare)
                || IsIdleAndOversized) && _resident.DroppedThrough > (_paged?.Settled ?? Revision.Zero));

    /// <summary>
    /// Whether the in-memory index takes far more memory than its budget, and all of its keys can move to index pages.
    /// Its tables never shrink, so the memory is then freed by moving all keys out and replacing the tables with new
    /// ones.
    /// </summary>
    private bool IsIdleAndOversized => Tables.Journal.Count == 0 && Tables.SettledBytes == Tables.EntryBytes
        && Tables.ResidentBytes > Math.Max(2 * Budget.SettledBytesMax, OversizedBytesMin);

    /// <summary>Runs the next step of moving keys without history from memory to index pages.</summary>
    /// <returns>Whether another step should follow. False also if the pages cannot be written at the moment.</returns>
    public bool Sweep()
    {
        Tables.CompleteTree();
        if (_sweep is null && Tables.Entries.Count == 0)
        {
            if (IsIdleAndOversized) ReplaceTables();
            return false;
        }
        if (_sweep is null) (_sweep, _writesAtStep) = (new IndexSweep(_resident, OpenPages()), _writes);
        bool canWrite = _sweep.TryContinue(2 * SettledShare * (_writes - _writesAtStep));
        _writesAtStep = _writes;
        if (_sweep.IsDone) _sweep = null;
        Budget.Rebalance();
        return canWrite && IsSweepDue;
    }

    private PagedKeys OpenPages()
    {
        _resident.KeepsTombstones = true;
        return _paged ??= space.NewPages(_bounds);
    }

    /// <summary>Begins to fill this empty index, which must not be read until <see cref="EndLoad"/>.</summary>
    public void BeginLoad()
    {
        Tables.BeginLoad();
        _load = new CompactedKeyLoad(Tables, Budget);
    }

    /// <summary>
    /// Passes a version to the <see cref="CompactedKeyLoad"/>. Returns false if the caller must <see cref="Add"/> it.
    /// </summary>
    public bool TryLoad(ReadOnlySpan<byte> key, in VersionSlot version, Revision compacted)
    {
        if (_load is null || key.Length > Tables.PagedKeyBytesMax) return false;
        if (version.Modified > compacted.Value) EndCompactedKeys(compacted);
        else if (version.IsTombstone) EndCompactedKeys(complete: Revision.Zero);
        if (_load is null) return false;
        _load.Add(key, version);
        // After a failed write, ordinary sweeps take over, because they retry.
        if (_load.IsFull && !_load.Flush(OpenPages())) _load = null;
        return true;
    }

    public void EndLoad(Revision compacted)
    {
        EndCompactedKeys(compacted);
        Tables.EndLoad();
    }

    /// <param name="complete">The revision up to which all versions have arrived.</param>
    private void EndCompactedKeys(Revision complete)
    {
        if (_load is null) return;
        var paged = _load.IsSmall ? _paged : OpenPages();
        if (_load.Flush(paged) && paged is not null) paged.Settled = complete;
        _load = null;
        Drop(complete);
    }

    private void ReplaceTables()
    {
        var old = Tables;
        _resident = _resident.ContinueIn(space.NewTables());
        Tables = _resident.Tables;
        space.Release(old);
    }

    /// <inheritdoc cref="KeyIndex.Drop"/>
    public Revision Drop(Revision through, long writesMax = long.MaxValue)
    {
        var dropped = _resident.Drop(through, writesMax);
        Budget.Rebalance();
        return dropped;
    }

    /// <inheritdoc cref="KeyIndex.Clip"/>
    public void Clip(KeyBounds kept)
    {
        _resident.Clip(_bounds = kept);
        _paged?.Clip(kept, Tables);
    }

    public KeyLocation Find(ReadOnlySpan<byte> key)
    {
        ulong hash = KeyHash.Of(key);
        int entry = Tables.Find(key, hash);
        if (entry != 0 || _paged is not { } paged) return new KeyLocation(hash, entry);
        paged.Find(key, hash, DiskAccess.Wait, out var version, out var partition);
        return new KeyLocation(hash, 0, partition, version);
    }

    /// <inheritdoc cref="KeyIndex.TryGetNewest"/>
    public bool TryGetNewest(in KeyLocation place, out VersionSlot version)
    {
        if (place.Partition is null) return _resident.TryGetNewest(place, out version);
        version = place.Paged;
        return true;
    }

    /// <inheritdoc cref="KeyIndex.Add"/>
    public void Add(ReadOnlySpan<byte> key, in KeyLocation place, in VersionSlot version)
    {
        if (place.Partition is not { } partition) _resident.Add(key, place, version);
        else _resident.Add(key, new KeyLocation(place.Hash, Load(key, place.Hash, place.Paged, partition)), version);
        if (++_writes % WritesPerRebalance == 0) Budget.Rebalance();
    }

    /// <summary>Brings the paged keys of an interval into memory. The caller must then write each of them.</summary>
    public void Load(KeyBounds keys)
    {
        if (_paged is not { } paged) return;
        var page = new IndexPage();
        for (byte[]? next = keys.Start.ToArray(); next is not null;)
        {
            next = ReadAscending(next, keys.End.Span, Newest, page);
            for (int i = 0; i < page.Count; i++)
            {
                var key = page.Key(i);
                ulong hash = KeyHash.Of(key);
                if (Tables.Find(key, hash) == 0) Load(key, hash, page[i], paged.ViewAt(key).Partition);
            }
        }
    }

    /// <returns>The key's new entry, whose only version is the paged one.</returns>
    private int Load(ReadOnlySpan<byte> key, ulong hash, in VersionSlot version, Partition partition)
    {
        int entry = Tables.NewEntry(key), slot = Tables.NewVersion(version), bytes = key.Length + version.ValueLength;
        Tables.LinkWithoutCounting(entry, slot);
        Tables.Publish(key, hash, entry);
        partition.Keys--;
        partition.Bytes -= bytes;
        return entry;
    }

    // ---- Any thread ----

    /// <summary>Finds the version that is visible at a revision, which may be a tombstone.</summary>
    public bool TryFind(ReadOnlySpan<byte> key, Revision at, out VersionSlot version) =>
        Find(key, at, DiskAccess.Wait, out version) == PagedLookup.Found;

    /// <inheritdoc cref="TryFind"/>
    public PagedLookup Find(ReadOnlySpan<byte> key, Revision at, DiskAccess access, out VersionSlot version)
    {
        ulong hash = KeyHash.Of(key);
        var presence = _resident.Find(key, hash, at, out version);
        if (presence != KeyPresence.NoEntry || _paged is not { } paged)
            return presence == KeyPresence.Found ? PagedLookup.Found : PagedLookup.Absent;
        var lookup = paged.Find(key, hash, access, out version, out _);
        return lookup == PagedLookup.Found && version.Modified > at.Value ? PagedLookup.Absent : lookup;
    }

    /// <summary>Whether the index holds exactly this record.</summary>
    /// <param name="dropped">The revision up to which the index has dropped its history.</param>
    public bool Contains(ReadOnlySpan<byte> key, Revision revision, uint sub, int lineage, Revision dropped)
    {
        var presence = _resident.FindRecord(key, revision, sub, lineage, dropped);
        if (presence != KeyPresence.NoEntry || _paged is not { } paged) return presence == KeyPresence.Found;
        return paged.Find(key, KeyHash.Of(key), DiskAccess.Wait, out var version, out _) == PagedLookup.Found
            && (version.Modified, version.Sub, version.Lineage) == (revision.Value, sub, lineage);
    }

    /// <inheritdoc cref="KeyIndex.ReadAscending"/>
    public byte[]? ReadAscending(ReadOnlySpan<byte> from, ReadOnlySpan<byte> end, Revision at, IndexPage page)
    {
        // Check _paged again after the read, because the writer may create the first index pages during it.
        byte[]? next = _paged is null ? _resident.ReadAscending(from, end, at, page) : null;
        if (_paged is not { } paged) return next;
        var scan = ThreadLocalCache<MergedScan>.Take();
        // If the in-memory index was replaced, keys loaded from the pages since then are missing from the old instance,
        // so the read is repeated.
        for (KeyIndex? used = null; used != _resident;)
            next = scan.ReadAscending(used = _resident, paged, from, end, at, page);
        ThreadLocalCache<MergedScan>.Return(scan);
        return next;
    }

    /// <inheritdoc cref="KeyIndex.ReadDescending"/>
    public byte[]? ReadDescending(ReadOnlySpan<byte> start, byte[]? before, Revision at, IndexPage page)
    {
        byte[]? next = _paged is null ? _resident.ReadDescending(start, before, at, page) : null;
        if (_paged is not { } paged) return next;
        var scan = ThreadLocalCache<MergedScan>.Take();
        for (KeyIndex? used = null; used != _resident;)
            next = scan.ReadDescending(used = _resident, paged, start, before, at, page);
        ThreadLocalCache<MergedScan>.Return(scan);
        return next;
    }
}
