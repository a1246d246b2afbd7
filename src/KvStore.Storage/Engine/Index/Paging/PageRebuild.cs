using System.Runtime.InteropServices;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Builds a range's index pages at startup, within the memory budget, if no saved pages can be loaded. It is an
/// external sort: whenever the versions that <see cref="IndexRecovery"/> keeps exceed their budget, they are merged
/// into the partitions.
/// </summary>
internal sealed class PageRebuild(IndexResources space, RangeDescription range)
{
    /// <summary>
    /// A rebuild collects this many times more keys per batch than an <see cref="IndexSweep"/> does, so that each key
    /// is rewritten less often.
    /// </summary>
    private const int SweepsPerBatch = 4;

    /// <summary>The entries whose kept version has not been written yet.</summary>
    private readonly List<int> _entries = [];
    private long _bytes;
    private PagedKeys? _paged;

    /// <summary>
    /// Adds an entry's kept version to the batch. The call may write the batch and free the entry immediately.
    /// </summary>
    /// <exception cref="PagesNotWrittenException">The pages cannot be written.</exception>
    public void Add(IndexTables tables, int entry)
    {
        if (!tables.IsPageable(entry)) return;
        _entries.Add(entry);
        _bytes += tables.SettledBytesOf(entry);
        if (_bytes > SweepsPerBatch * space.Budget.SettledBytesMax) Write(tables);
    }

    /// <summary>Returns the complete pages, or null if all versions have stayed in memory.</summary>
    /// <exception cref="PagesNotWrittenException">The pages cannot be written.</exception>
    public PagedKeys? Finish(IndexTables tables)
    {
        if (_paged is not { } paged) return null;
        Write(tables);
        var merge = ThreadLocalCache<PartitionMerge>.Take();
        merge.Batch.Clear(space.Budget.PageBytes);
        // Merge each partition into one run (a sorted sequence of index pages). A lookup stops at the first run that
        // has the key. Without this merge it could find an outdated version, because the runs were written from
        // versions that arrived in arbitrary order.
        foreach (var partition in paged.Partitions) Merge(merge, paged.ViewAt(partition.Low), MergeKind.Whole);
        foreach (var partition in paged.Partitions) merge.Recount(partition, paged.Bounds, tables);
        ThreadLocalCache<PartitionMerge>.Return(merge);
        (paged.Settled, space.HasRebuiltPages) = (range.CompactRevision, true);
        return paged;
    }

    private void Write(IndexTables tables)
    {
        var (budget, merge) = (space.Budget, ThreadLocalCache<PartitionMerge>.Take());
        var paged = _paged ??= space.NewPages(new KeyBounds(range.Start, range.End));
        var entries = CollectionsMarshal.AsSpan(_entries);
        EntrySort.Sort(tables, entries);
        for (int i = 0; i < entries.Length;)
        {
            var view = paged.ViewAt(tables.KeyOf(entries[i]));
            merge.Batch.Clear(budget.PageBytes);
            for (; i < entries.Length && merge.Batch.Pages <= budget.PartitionPages
                 && KeyBounds.IsBefore(tables.KeyOf(entries[i]), view.High); i++)
                MoveToBatch(tables, entries[i], merge.Batch);
            Merge(merge, view, MergeKind.Unordered);
        }
        ThreadLocalCache<PartitionMerge>.Return(merge);
        _entries.Clear();
        _bytes = 0;
        budget.Rebalance();
    }

    private static void MoveToBatch(IndexTables tables, int entry, RunWriter batch)
    {
        var key = tables.KeyOf(entry);
        ref var slot = ref tables.Entries[entry];
        batch.Add(key, tables.Versions[slot.Oldest]);
        tables.Versions.Free(slot.Oldest);
        slot.Oldest = 0;
        if (slot.Newest != 0) return;
        tables.Map.Remove(KeyHash.Of(key), entry);
        tables.Free(entry);
    }

    private void Merge(PartitionMerge merge, PartitionView view, MergeKind kind) => _paged!.Replace(view,
        merge.TryWrite(_paged, view, kind) ?? throw new PagesNotWrittenException(_paged.File.Path));
}
