namespace KvStore.Storage.Engine.Caching;

/// <summary>
/// One independently locked part of a <see cref="RecordCache"/>, which evicts with the S3-FIFO algorithm. A new entry
/// joins the probation queue, and moves to the main queue only if it is read before it reaches the end, or is added
/// again soon after its eviction. In the main queue, each read gives an entry one more round. Thread-safe.
/// </summary>
internal sealed class CacheShard(int chunkBytes)
{
    private const int UsesMax = 3;
    /// <summary>The probation queue is evicted first while it has more than a tenth of the entries' memory.</summary>
    private const int ProbationShare = 10;
    /// <summary>A record may take at most an eighth of the shard.</summary>
    private const int RecordShare = 8;
    /// <summary>The limits on the entries that one call moves between queues, which bound the time it takes.</summary>
    private const int MovedBytesPerAdd = 32 << 10, MovedBytesPerTrim = 256 << 10;

    private readonly Lock _lock = new();
    private readonly CacheTable _table = new();
    private readonly CacheQueue _probation = new(chunkBytes), _main = new(chunkBytes);
    /// <summary>The number of entries of each open store.</summary>
    private readonly Dictionary<uint, int> _entriesByStore = [];
    private int _entriesOfClosedStores;
    private long _limitBytes, _hits;

    public long Hits => Volatile.Read(ref _hits);

    public long Bytes
    {
        get
        {
            lock (_lock) return _table.Bytes + _probation.AllocatedBytes + _main.AllocatedBytes;
        }
    }

    /// <summary>An upper bound of the queues' memory, which falls with every eviction.</summary>
    private long QueueBytes => _probation.Bytes + _main.Bytes + 2L * CacheQueue.UnusedChunksMax * chunkBytes;

    /// <summary>Even moving entries can exceed the limit, because it changes how they are packed into chunks.</summary>
    private bool IsOverLimit => _table.Bytes + QueueBytes > _limitBytes;

    public void OpenStore(uint store)
    {
        lock (_lock) _entriesByStore.Add(store, 0);
    }

    public void CloseStore(uint store)
    {
        lock (_lock)
            if (_entriesByStore.Remove(store, out var entries)) _entriesOfClosedStores += entries;
    }

    /// <inheritdoc cref="CacheTable.PrefetchSlot"/>
    public void PrefetchSlot(uint hash) => _table.PrefetchSlot(hash);

    /// <inheritdoc cref="CacheTable.PrefetchEntry"/>
    public void PrefetchEntry(uint hash)
    {
        lock (_lock) _table.PrefetchEntry(hash);
    }

    public byte[]? Find(in CacheKey key, uint hash)
    {
        lock (_lock)
        {
            var entry = _table.Find(key, hash);
            if (entry.IsNull) return null;
            if (entry.Uses < UsesMax) entry.Uses++;
            _hits++;
            return StoredRecord.Copy(entry.Record);
        }
    }

    /// <summary>Caches a record, unless it is too large or the oldest entries have all been read recently.</summary>
    public void Add(in CacheKey key, uint hash, ReadOnlySpan<byte> record)
    {
        var bytes = CacheEntry.BytesFor(record.Length);
        lock (_lock)
        {
            if (bytes > _limitBytes / RecordShare || !_entriesByStore.ContainsKey(key.Store)
                || !_table.Find(key, hash).IsNull) return;
            var queue = _table.WasEvicted(hash) ? _main : _probation;
            for (var moved = 0; _table.BytesAfterAdd + QueueBytes + bytes > _limitBytes; moved += EvictOrKeepOldest())
                if (_table.Count == 0 || (moved > MovedBytesPerAdd + bytes && !IsOverLimit)) return;
            var entry = queue.Enqueue(bytes);
            entry.Write(key, record);
            _table.Add(entry, hash);
            _entriesByStore[key.Store]++;
        }
    }

    /// <inheritdoc cref="RecordCache.Trim"/>
    public void Trim(long limitBytes)
    {
        lock (_lock)
        {
            _limitBytes = limitBytes;
            // Evicting most entries one by one could be slower than the allocations that need their memory.
            if (limitBytes < QueueBytes / 2) Clear();
            EvictClosed(_probation);
            EvictClosed(_main);
            for (var moved = 0; _table.Count > 0 && IsOverLimit;)
            {
                if (moved < MovedBytesPerTrim) moved += EvictOrKeepOldest();
                else EvictOldest(QueueToEvictFrom);
            }
            if (_table.Count == 0) Clear();
            else _table.ShrinkIfSparse();
        }
    }

    private CacheQueue QueueToEvictFrom =>
        _probation.Bytes * ProbationShare > _probation.Bytes + _main.Bytes ? _probation : _main;

    /// <returns>The size of the entry if it was kept, and otherwise 0.</returns>
    private int EvictOrKeepOldest()
    {
        var queue = QueueToEvictFrom;
        var oldest = queue.Oldest;
        if (oldest.Uses > 0 && IsOfOpenStore(oldest))
            return MoveOldest(queue, _main, uses: queue == _main ? oldest.Uses - 1 : 0);
        EvictOldest(queue);
        return 0;
    }

    /// <summary>Rotates a part of a queue, and evicts the entries of closed stores in that part.</summary>
    private void EvictClosed(CacheQueue queue)
    {
        for (var left = Math.Min(queue.Bytes, MovedBytesPerTrim);
             left > 0 && _entriesOfClosedStores > 0 && !queue.IsEmpty;)
        {
            left -= queue.Oldest.Bytes;
            if (IsOfOpenStore(queue.Oldest)) MoveOldest(queue, queue, queue.Oldest.Uses);
            else EvictOldest(queue);
        }
    }

    private bool IsOfOpenStore(CacheEntry entry) => _entriesByStore.ContainsKey(entry.Key.Store);

    private int MoveOldest(CacheQueue from, CacheQueue to, int uses)
    {
        var oldest = from.Oldest;
        var copy = to.Enqueue(oldest.Bytes);
        copy.Write(oldest.Key, oldest.Record);
        copy.Uses = (byte)uses;
        _table.Replace(oldest, (uint)oldest.Key.Hash, copy);
        from.Dequeue();
        return copy.Bytes;
    }

    private void EvictOldest(CacheQueue queue)
    {
        var key = queue.Oldest.Key;
        _table.Remove(queue.Oldest, (uint)key.Hash);
        if (queue == _probation) _table.RememberEvicted((uint)key.Hash);
        if (IsOfOpenStore(queue.Oldest)) _entriesByStore[key.Store]--;
        else _entriesOfClosedStores--;
        queue.Dequeue();
    }

    private void Clear()
    {
        if (_table.Count > 0)
            foreach (var store in _entriesByStore.Keys) _entriesByStore[store] = 0;
        _entriesOfClosedStores = 0;
        _table.Clear();
        _probation.Clear();
        _main.Clear();
    }
}
