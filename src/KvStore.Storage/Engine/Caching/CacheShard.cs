namespace KvStore.Storage.Engine.Caching;

/// <summary>
/// One independently locked part of a <see cref="RecordCache"/>, which evicts with the S3-FIFO algorithm. A new entry
/// joins the probation queue, and moves to the main queue only if it is read before it reaches the end, or is added
/// again soon after its eviction. In the main queue, each read gives an entry one more round. Thread-safe.
/// </summary>
internal sealed class CacheShard(long capacityBytes, int chunkBytes)
{
    private const int UsesMax = 3;
    /// <summary>The probation queue is evicted first while it has more than a tenth of the entries' memory.</summary>
    private const int ProbationShare = 10;
    /// <summary>A record may take at most an eighth of the shard.</summary>
    private const int RecordShare = 8;
    /// <summary>The shard has free room while it uses less than fifteen sixteenths of its limit.</summary>
    private const int RoomShare = 16;
    /// <summary>A trim that would keep less than a sixteenth of the entries drops all of them at once.</summary>
    private const int KeptShareMin = 16;
    /// <summary>The limits on the entries that are processed while the lock is held.</summary>
    private const int MovedBytesPerAdd = 32 << 10, BytesPerTrimStep = 256 << 10;

    private readonly Lock _lock = new();
    private readonly PartitionedCacheTable _table = new(capacityBytes);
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

    private long UsedBytes => _table.Bytes + QueueBytes;

    private bool HasRoom => UsedBytes < _limitBytes - _limitBytes / RoomShare;

    /// <summary>Even moving entries can exceed the limit, because it changes how they are packed into chunks.</summary>
    private bool IsOverLimit => UsedBytes > _limitBytes;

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
    public void PrefetchSlot(uint hash) => _table.PartOf(hash).PrefetchSlot(hash);

    /// <inheritdoc cref="CacheTable.PrefetchEntry"/>
    public void PrefetchEntry(uint hash)
    {
        lock (_lock) _table.PartOf(hash).PrefetchEntry(hash);
    }

    public byte[]? Find(in CacheKey key, uint hash)
    {
        lock (_lock)
        {
            var entry = _table.PartOf(hash).Find(key, hash);
            if (entry.IsNull) return null;
            if (entry.Uses < UsesMax) entry.Uses++;
            _hits++;
            return StoredRecord.Copy(entry.Record);
        }
    }

    /// <summary>Caches a record, unless it is too large or the oldest entries have all been read recently.</summary>
    /// <returns>Whether the record is new to the shard, and the shard still has free room.</returns>
    public bool Add(in CacheKey key, uint hash, ReadOnlySpan<byte> record)
    {
        lock (_lock) return TryAdd(key, hash, record) && HasRoom;
    }

    /// <summary>Caches a record that nobody has asked for, unless it would evict another one.</summary>
    public void AddIfRoom(in CacheKey key, uint hash, ReadOnlySpan<byte> record)
    {
        var bytes = CacheEntry.BytesFor(record.Length);
        lock (_lock)
            if (UsedBytes + _table.PartOf(hash).GrowthBytes + bytes <= _limitBytes) TryAdd(key, hash, record);
    }

    /// <inheritdoc cref="RecordCache.Trim"/>
    public void Trim(long limitBytes)
    {
        long movableBytes;
        lock (_lock)
        {
            if (limitBytes < QueueBytes / KeptShareMin) Clear();
            EvictClosed(_probation);
            EvictClosed(_main);
            // Other allocations wait for the memory, so the time for keeping hot entries is proportional to the excess.
            movableBytes = BytesPerTrimStep + 2 * (UsedBytes - limitBytes);
        }

        while (true)
        {
            lock (_lock)
                if (TakeTrimStep(limitBytes, ref movableBytes)) return;
            // Without this, the next step would take the lock before any waiting reader.
            Thread.Yield();
        }
    }

    /// <returns>Whether the shard is within the limit.</returns>
    private bool TakeTrimStep(long limitBytes, ref long movableBytes)
    {
        for (var bytes = 0; _table.Count > 0 && UsedBytes > limitBytes;)
        {
            if (bytes >= BytesPerTrimStep)
            {
                // The limit falls gradually, or a concurrent Add would evict the whole excess while it holds the lock.
                _limitBytes = Math.Min(_limitBytes, UsedBytes);
                return false;
            }

            bytes += QueueToEvictFrom.Oldest.Bytes;
            if (movableBytes > 0) movableBytes -= EvictOrKeepOldest();
            else EvictOldest(QueueToEvictFrom);
        }

        _limitBytes = limitBytes;
        if (_table.Count == 0) Clear();
        return true;
    }

    private bool TryAdd(in CacheKey key, uint hash, ReadOnlySpan<byte> record)
    {
        var (bytes, part) = (CacheEntry.BytesFor(record.Length), _table.PartOf(hash));
        if (bytes > _limitBytes / RecordShare || !_entriesByStore.ContainsKey(key.Store)
            || !part.Find(key, hash).IsNull) return false;
        var queue = part.WasEvicted(hash) ? _main : _probation;
        for (var moved = 0; UsedBytes + part.GrowthBytes + bytes > _limitBytes; moved += EvictOrKeepOldest())
            if (_table.Count == 0 || (moved > MovedBytesPerAdd + bytes && !IsOverLimit)) return false;
        var entry = queue.Enqueue(bytes);
        entry.Write(key, record);
        _table.Add(entry, hash);
        _entriesByStore[key.Store]++;
        return true;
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
        for (var left = Math.Min(queue.Bytes, BytesPerTrimStep);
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
        var hash = (uint)oldest.Key.Hash;
        _table.PartOf(hash).Replace(oldest, hash, copy);
        from.Dequeue();
        return copy.Bytes;
    }

    private void EvictOldest(CacheQueue queue)
    {
        var key = queue.Oldest.Key;
        var hash = (uint)key.Hash;
        _table.Remove(queue.Oldest, hash);
        if (queue == _probation) _table.PartOf(hash).RememberEvicted(hash);
        if (IsOfOpenStore(queue.Oldest)) _entriesByStore[key.Store]--;
        else _entriesOfClosedStores--;
        queue.Dequeue();
        _table.ShrinkIfSparse(hash);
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
