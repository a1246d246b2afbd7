namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// One pass that moves keys from memory to the index pages. It runs in key order and in short steps, between which
/// writes are applied. For each key, it stores the newest version whose earlier history has been dropped, and it
/// removes the key from memory if there is no later version.
/// </summary>
internal sealed class IndexSweep(KeyIndex resident, PagedKeys paged)
{
    /// <summary>
    /// The fixed cost of a step, expressed as the number of keys that could be examined in the same time.
    /// </summary>
    private const int StepOverhead = 16;

    private readonly Revision _began = resident.DroppedThrough;
    private readonly List<int> _settled = [];
    /// <summary>Where the next step begins. Null at the end.</summary>
    private byte[]? _next = paged.Bounds.Start.ToArray();
    private long _visited, _work;

    public bool IsDone => _next is null;

    /// <summary>
    /// Continues the sweep for about a millisecond, or longer if necessary to examine the given minimum number of keys.
    /// </summary>
    /// <returns>False if the pages cannot be written. The step can then be repeated later.</returns>
    public bool TryContinue(long keysMin)
    {
        var (merge, canWrite) = (ThreadLocalCache<PartitionMerge>.Take(), true);
        (_visited, _work) = (0, 0);
        while (canWrite && _next is not null && (_visited < keysMin || _work < paged.Budget.StepKeys))
            canWrite = TryStep(merge);
        ThreadLocalCache<PartitionMerge>.Return(merge);
        if (_next is not null) return canWrite;
        paged.Settled = _began;
        if (resident.Tables.Tree.IsThin) resident.Tables.Tree.Rebuild();
        return true;
    }

    private bool TryStep(PartitionMerge merge)
    {
        // A split may have narrowed the range since the last step.
        var (bounds, tables) = (paged.Bounds, resident.Tables);
        var from = bounds.ClipStart(_next);
        var view = paged.ViewAt(from);
        byte[]? next = Collect(from, bounds.ClipEnd(view.High)) ?? view.High;
        var (keys, bytes) = Fill(merge.Batch, view);
        List<Partition>? pieces = null;
        if (merge.Batch.Entries > 0)
        {
            if ((pieces = merge.TryWrite(paged, view, MergeKind.Tiered)) is null) return false;
            paged.Replace(view, pieces, keys, bytes);
            _work += merge.Written;
        }
        resident.Settle(_settled);
        if (pieces is { Count: > 1 }) foreach (var piece in pieces) merge.Recount(piece, bounds, tables);
        _work += StepOverhead;
        _next = next is not null && KeyBounds.IsBefore(next, bounds.End.Span) ? next : null;
        return true;
    }

    /// <summary>
    /// Finds the entries of [from, end) whose oldest version can move to the index pages, because all history before
    /// that version has been dropped.
    /// </summary>
    /// <returns>Where to continue, or null if the whole interval has been read.</returns>
    private byte[]? Collect(ReadOnlySpan<byte> from, ReadOnlySpan<byte> end)
    {
        var (tables, budget, dropped) = (resident.Tables, paged.Budget, resident.DroppedThrough.Value);
        Span<int> entries = stackalloc int[Leaf.Capacity];
        _settled.Clear();
        for (long visited = 0, keyBytes = 0; ;)
        {
            int count = tables.Tree.CopyFrom(from, deletedBy: 0, entries, out byte[]? next);
            if (next is not null && !KeyBounds.IsBefore(next, end)) next = null;
            while (next is null && count > 0 && !KeyBounds.IsBefore(tables.KeyOf(entries[count - 1]), end)) count--;
            foreach (int entry in entries[..count]) CacheLine.Fetch(ref tables.Entries[entry]);
            foreach (int entry in entries[..count]) CacheLine.Fetch(ref tables.Versions[tables.Entries[entry].Oldest]);
            foreach (int entry in entries[..count])
            {
                ref var slot = ref tables.Entries[entry];
                ref var oldest = ref tables.Versions[slot.Oldest];
                if (oldest.Modified > dropped || (oldest.IsPaged && slot.Oldest != slot.Newest)
                    || !tables.IsPageable(entry))
                    continue;
                tables.Keys.Fetch(slot.Key);
                _settled.Add(entry);
                keyBytes += tables.KeyLengthOf(entry);
            }
            (visited, _visited, _work) = (visited + count + 1, _visited + count, _work + count + 1);
            // Stop when enough keys have been collected or examined. The limit on examined keys is eight times as high,
            // because examining a key costs several times less than removing it from memory.
            if (next is null || _settled.Count >= budget.StepKeys || visited >= 8L * budget.StepKeys
                || keyBytes >= budget.PartitionPages / 2 * budget.PageBytes)
                return next;
            from = next;
        }
    }

    /// <returns>The number and the size of the existing keys that will leave memory.</returns>
    private (long Keys, long Bytes) Fill(RunWriter batch, PartitionView view)
    {
        var (tables, keys, bytes) = (resident.Tables, 0L, 0L);
        batch.Clear(paged.Budget.PageBytes);
        foreach (int entry in _settled)
        {
            var key = tables.KeyOf(entry);
            ref var slot = ref tables.Entries[entry];
            ref var oldest = ref tables.Versions[slot.Oldest];
            if (!oldest.IsTombstone || view.MayContain(KeyHash.Of(key))) batch.Add(key, oldest);
            if (!oldest.IsTombstone && slot.Oldest == slot.Newest)
                (keys, bytes) = (keys + 1, bytes + key.Length + oldest.ValueLength);
        }
        return (keys, bytes);
    }
}
