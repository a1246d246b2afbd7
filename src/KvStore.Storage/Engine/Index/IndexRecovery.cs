using System.Runtime.InteropServices;
using KvStore.Storage.Engine.Index.Paging;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// Builds an index from records that arrive in any order and may be duplicated, because reclaim steps leave copies. Of
/// the records at or before the compaction revision, only each key's newest is kept, so that garbage takes no memory.
/// </summary>
/// <param name="saved">The index pages that the checkpoint saved. Records that these pages already account for are
/// ignored.</param>
/// <param name="spill">Writes the kept versions to index pages when they exceed their memory budget. If it is null,
/// they all stay in memory.</param>
internal sealed class IndexRecovery(IndexResources space, RangeDescription range, PagedKeys? saved, PageRebuild? spill)
{
    /// <summary>
    /// The prefetch distance in keys. Keys are processed in sorted order, which differs from their order in memory.
    /// </summary>
    private const int FetchedAhead = 8;

    private readonly IndexTables _tables = space.NewTables();
    /// <summary>Slots of versions after the compaction revision, in the order of arrival.</summary>
    private readonly List<int> _arrived = [];
    private readonly HashSet<int> _unordered = [];
    /// <summary>The slots in <see cref="_arrived"/> that turned out to be duplicates.</summary>
    private readonly List<int> _copies = [];

    public void Add(ReadOnlySpan<byte> key, in VersionSlot version)
    {
        if (saved is not null && version.Modified <= saved.Settled.Value && key.Length <= _tables.PagedKeyBytesMax)
            return;
        ulong hash = KeyHash.Of(key);
        int entry = _tables.Find(key, hash);
        if (entry == 0)
        {
            entry = _tables.NewEntry(key);
            _tables.Map.Add(hash, entry);
        }
        if (version.Modified <= range.CompactRevision.Value) Keep(entry, version);
        else Push(entry, version);
    }

    public RangeIndex Finish()
    {
        var paged = saved ?? spill?.Finish(_tables);
        foreach (var partition in paged?.Partitions ?? []) _tables.CountPaged(partition.Keys, partition.Bytes);
        FinishEntries(paged);
        _arrived.RemoveAll(slot => _tables.Versions[slot].Owner == 0);
        _copies.ForEach(_tables.Versions.Free);
        var slots = CollectionsMarshal.AsSpan(_arrived);
        if (!IsOrdered(slots)) slots.Sort(Compare);
        foreach (int slot in slots) _tables.Journal.Add(slot);
        var resident = new KeyIndex(_tables) { KeepsTombstones = paged is not null };
        resident.Drop(range.CompactRevision);
        return new RangeIndex(space, new KeyBounds(range.Start, range.End), resident, paged);
    }

    private void Keep(int entry, in VersionSlot version)
    {
        int kept = _tables.Entries[entry].Oldest;
        bool isFirst = kept == 0;
        if (isFirst) _tables.Entries[entry].Oldest = kept = _tables.Versions.Allocate();
        else if (!version.IsAfter(_tables.Versions[kept])) return;
        _tables.Versions[kept] = version;
        if (isFirst) spill?.Add(_tables, entry);
    }

    private void Push(int entry, VersionSlot version)
    {
        int newest = _tables.Entries[entry].Newest;
        if (newest != 0 && !version.IsAfter(_tables.Versions[newest])) _unordered.Add(entry);
        int slot = _tables.Versions.Allocate();
        version.Older = newest;
        version.Owner = entry;
        _tables.Versions[slot] = version;
        _tables.Entries[entry].Newest = slot;
        _arrived.Add(slot);
    }

    /// <summary>
    /// Finishes the entries in key order, so that consecutive keys use the same tree leaf and the same index page. In
    /// the order of arrival, each key would cause several cache misses.
    /// </summary>
    private void FinishEntries(PagedKeys? paged)
    {
        List<int> found = new(_tables.Entries.Count), chain = [];
        for (int entry = 1; entry < _tables.Entries.End; entry++)
        {
            var (newest, kept) = (_tables.Entries[entry].Newest, _tables.Entries[entry].Oldest);
            if (newest == 0 && kept == 0) continue;
            if (paged is null && newest == 0 && _tables.Versions[kept].IsTombstone) FinishEntry(entry, null, chain);
            else found.Add(entry);
        }
        var entries = CollectionsMarshal.AsSpan(found);
        EntrySort.Sort(_tables, entries);
        for (int i = 0; i < entries.Length; i++)
        {
            if (i + 2 * FetchedAhead < entries.Length)
                CacheLine.Fetch(ref _tables.Entries[entries[i + 2 * FetchedAhead]]);
            if (i + FetchedAhead < entries.Length)
            {
                ref var ahead = ref _tables.Entries[entries[i + FetchedAhead]];
                _tables.Keys.Fetch(ahead.Key);
                CacheLine.Fetch(ref _tables.Versions[ahead.Newest]);
                CacheLine.Fetch(ref _tables.Versions[ahead.Oldest]);
            }
            FinishEntry(entries[i], paged, chain);
        }
    }

    private void FinishEntry(int entry, PagedKeys? paged, List<int> chain)
    {
        chain.Clear();
        for (int slot = _tables.Entries[entry].Newest; slot != 0; slot = _tables.Versions[slot].Older) chain.Add(slot);
        if (_unordered.Contains(entry)) SortNewestFirst(chain);
        int oldest = ChooseOldest(entry, paged, hasHistory: chain.Count > 0);
        (_tables.Entries[entry].Newest, _tables.Entries[entry].Oldest) = (0, 0);
        if (oldest != 0) _tables.Link(entry, oldest);
        for (int i = chain.Count - 1; i >= 0; i--)
        {
            int newest = _tables.Entries[entry].Newest;
            if (newest == 0 || _tables.Versions[chain[i]].IsAfter(_tables.Versions[newest]))
                _tables.Link(entry, chain[i]);
            else Forget(chain[i]);
        }
        if (_tables.Entries[entry].Newest == 0)
        {
            _tables.Map.Remove(KeyHash.Of(_tables.KeyOf(entry)), entry);
            _tables.Free(entry);
            return;
        }
        if (chain.Count == 0) _tables.MarkSettled(entry);
        _tables.Tree.Add(_tables.KeyOf(entry), entry, _tables.NewestOf(entry));
    }

    /// <summary>
    /// Returns the slot of the key's version at the compaction revision, or 0 if that version is not needed in memory.
    /// </summary>
    private int ChooseOldest(int entry, PagedKeys? paged, bool hasHistory)
    {
        var key = _tables.KeyOf(entry);
        int kept = _tables.Entries[entry].Oldest;
        if (paged is null
            || paged.Find(key, KeyHash.Of(key), DiskAccess.Wait, out var stored, out _) != PagedLookup.Found)
        {
            if (kept == 0 || !_tables.Versions[kept].IsTombstone) return kept;
        }
        // If the recovered version is newer than the one in the index pages, keep it in memory even if it is a
        // tombstone, because it must hide that older version.
        else if (kept != 0 && _tables.Versions[kept].IsAfter(stored)) return kept;
        else if (hasHistory)
        {
            if (kept == 0) kept = _tables.Versions.Allocate();
            _tables.Versions[kept] = stored;
            return kept;
        }
        if (kept != 0) _tables.Versions.Free(kept);
        return 0;
    }

    private void Forget(int copy)
    {
        _tables.Versions[copy].Owner = 0;
        _copies.Add(copy);
    }

    private void SortNewestFirst(List<int> slots) => slots.Sort((a, b) => Compare(b, a));

    private bool IsOrdered(ReadOnlySpan<int> slots)
    {
        for (int i = 1; i < slots.Length; i++) if (Compare(slots[i - 1], slots[i]) > 0) return false;
        return true;
    }

    private int Compare(int a, int b)
    {
        ref var left = ref _tables.Versions[a];
        ref var right = ref _tables.Versions[b];
        return left.Modified != right.Modified
            ? left.Modified.CompareTo(right.Modified) : left.Sub.CompareTo(right.Sub);
    }
}
