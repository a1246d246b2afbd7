namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Collects the keys that a Raft snapshot holds at its compaction revision, and writes them to the index pages in
/// sorted batches. Each such key arrives once and has no history, so it need not pass through the hash map, the tree
/// and the journal. A collected key only occupies an entry and a version slot, and cannot be found yet.
/// </summary>
internal sealed class CompactedKeyLoad(IndexTables tables, IndexBudget budget)
{
    /// <summary>
    /// A batch is this many times larger than that of an <see cref="IndexSweep"/>, so keys are merged less often.
    /// </summary>
    private const int SweepsPerBatch = 2;
    private const int FetchedKeys = 32;

    private readonly List<int> _entries = [];
    private long _bytes;

    public bool IsFull => _bytes >= SweepsPerBatch * budget.SettledBytesMax;

    /// <summary>Whether the collected keys take so little memory that a sweep would leave them there.</summary>
    public bool IsSmall => _bytes < budget.SettledBytesMax;

    public void Add(ReadOnlySpan<byte> key, in VersionSlot version)
    {
        int entry = tables.NewEntry(key), slot = tables.Versions.Allocate();
        tables.Versions[slot] = version;
        tables.Entries[entry].Newest = slot;
        _entries.Add(entry);
        _bytes += tables.SettledBytesOf(entry);
    }

    /// <summary>
    /// Moves the collected keys to the pages. Without pages, or if they cannot be written, it adds the keys to the
    /// in-memory index instead.
    /// </summary>
    /// <returns>Whether all keys were written to the pages.</returns>
    /// <exception cref="InvalidDataException">A key has arrived twice.</exception>
    public bool Flush(PagedKeys? paged)
    {
        int[] sorted = [.. _entries];
        EntrySort.Sort(tables, sorted);
        RequireDistinct(sorted, paged);
        int written = paged is null ? 0 : Write(sorted, paged);
        foreach (int entry in sorted.AsSpan(written)) KeepInMemory(entry);
        // Free the slots in the order of their addresses, so that the next batch also fills them sequentially.
        foreach (int entry in _entries)
        {
            if (tables.NewestOf(entry).IsSettled) continue;
            tables.Versions.Free(tables.Entries[entry].Newest);
            tables.Entries[entry].Newest = 0;
            tables.Free(entry);
        }
        _entries.Clear();
        _bytes = 0;
        budget.Rebalance();
        return written == sorted.Length;
    }

    private void RequireDistinct(int[] sorted, PagedKeys? paged)
    {
        for (int i = 0; i < sorted.Length; i++)
        {
            var key = KeyAt(sorted, i);
            if ((i > 0 && key.SequenceEqual(tables.KeyOf(sorted[i - 1])))
                || paged?.Find(key, KeyHash.Of(key), DiskAccess.Wait, out _, out _) == PagedLookup.Found)
                throw new InvalidDataException("the snapshot has two versions of a key before its compaction revision");
        }
    }

    /// <returns>The number of keys that were written.</returns>
    private int Write(int[] sorted, PagedKeys paged)
    {
        var (merge, written) = (ThreadLocalCache<PartitionMerge>.Take(), 0);
        while (written < sorted.Length)
        {
            var (view, bytes) = (paged.ViewAt(tables.KeyOf(sorted[written])), 0L);
            merge.Batch.Clear(budget.PageBytes);
            for (int i = written; i < sorted.Length && merge.Batch.Pages <= budget.PartitionPages; i++)
            {
                var key = KeyAt(sorted, i);
                if (!KeyBounds.IsBefore(key, view.High)) break;
                merge.Batch.Add(key, tables.NewestOf(sorted[i]));
                bytes += key.Length + tables.NewestOf(sorted[i]).ValueLength;
            }
            if (merge.TryWrite(paged, view, MergeKind.Tiered) is not { } pieces) break;
            paged.Replace(view, pieces, merge.Batch.Entries, bytes);
            tables.CountPaged(merge.Batch.Entries, bytes);
            written += merge.Batch.Entries;
            if (pieces.Count > 1) foreach (var piece in pieces) merge.Recount(piece, paged.Bounds, tables);
        }
        ThreadLocalCache<PartitionMerge>.Return(merge);
        return written;
    }

    private void KeepInMemory(int entry)
    {
        int slot = tables.Entries[entry].Newest;
        tables.Entries[entry].Newest = 0;
        tables.Link(entry, slot);
        tables.MarkSettled(entry);
        tables.Publish(tables.KeyOf(entry), KeyHash.Of(tables.KeyOf(entry)), entry);
    }

    /// <summary>Returns a key during a pass in key order, and prefetches the keys that follow.</summary>
    private ReadOnlySpan<byte> KeyAt(int[] sorted, int i)
    {
        if (i % FetchedKeys == 0) tables.Prefetch(sorted.AsSpan(i, Math.Min(FetchedKeys, sorted.Length - i)));
        return tables.KeyOf(sorted[i]);
    }
}
