using System.Runtime.Intrinsics.X86;
using KvStore.Raft;
using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine.Caching;

/// <summary>
/// A hash table of cache entries in native memory, with linear probing. Each slot also remembers the hash of one
/// evicted entry, which takes the place of S3-FIFO's ghost queue. Not thread-safe.
/// </summary>
internal sealed unsafe class CacheTable
{
    private const int SlotsMin = 16;
    /// <summary>The hardware prefetcher takes over for the rest of a longer entry.</summary>
    private const int PrefetchedBytes = 4 * CacheLine.Bytes;

    private NativeBlock? _memory;
    private Slot* _slots;
    private int _length;

    public int Count { get; private set; }
    public long Bytes => _memory?.Bytes ?? 0;

    /// <summary>The memory by which the next <see cref="Add"/> will enlarge the table.</summary>
    public long GrowthBytes => IsFull ? (long)IdealLength * sizeof(Slot) - Bytes : 0;

    private bool IsFull => Count >= _length / 4 * 3;
    private int IdealLength => Math.Max(SlotsMin, 2 * Count);

    /// <returns>A null entry if the key is absent.</returns>
    public CacheEntry Find(in CacheKey key, uint hash)
    {
        if (Count == 0) return default;
        for (var i = HomeOf(hash); ; i = After(i))
        {
            var entry = _slots[i].Entry;
            if (entry.IsNull || (_slots[i].Hash == hash && entry.Key == key)) return entry;
        }
    }

    /// <summary>
    /// Prefetches the slot of a hash, on x86-64 only. The caller needs no lock, because any address may be prefetched.
    /// </summary>
    public void PrefetchSlot(uint hash) => Sse.Prefetch0(_slots + HomeOf(hash));

    /// <summary>Prefetches the start of the first entry with a hash, on x86-64 only.</summary>
    public void PrefetchEntry(uint hash)
    {
        if (Count == 0) return;
        var i = HomeOf(hash);
        for (; _slots[i].Hash != hash; i = After(i))
            if (_slots[i].Entry.IsNull) return;
        for (var at = 0; at < PrefetchedBytes; at += CacheLine.Bytes) Sse.Prefetch0(_slots[i].Entry.Start + at);
    }

    public void Add(CacheEntry entry, uint hash)
    {
        if (IsFull) Rebuild();
        Insert(entry, hash);
        Count++;
    }

    public void Replace(CacheEntry entry, uint hash, CacheEntry copy) => _slots[SlotOf(entry, hash)].Entry = copy;

    /// <summary>Removes an entry, and moves later entries back so that no probe sequence has a gap.</summary>
    public void Remove(CacheEntry entry, uint hash)
    {
        var gap = SlotOf(entry, hash);
        for (var i = After(gap); !_slots[i].Entry.IsNull; i = After(i))
        {
            if (Distance(HomeOf(_slots[i].Hash), i) < Distance(gap, i)) continue;
            (_slots[gap].Entry, _slots[gap].Hash) = (_slots[i].Entry, _slots[i].Hash);
            gap = i;
        }
        _slots[gap].Entry = default;
        Count--;
    }

    /// <summary>Remembers a hash until another evicted hash falls into the same slot.</summary>
    public void RememberEvicted(uint hash) => _slots[HomeOf(hash)].EvictedHash = hash;

    public bool WasEvicted(uint hash) => _length > 0 && _slots[HomeOf(hash)].EvictedHash == hash;

    public void ShrinkIfSparse()
    {
        if (_length / 2 > IdealLength) Rebuild();
    }

    /// <summary>Removes all entries, and frees the memory.</summary>
    public void Clear()
    {
        _memory?.Dispose();
        (_memory, _length, Count) = (null, 0, 0);
    }

    private void Rebuild()
    {
        var memory = new NativeBlock((long)IdealLength * sizeof(Slot));
        using var oldMemory = _memory;
        var old = new ReadOnlySpan<Slot>(_slots, _length);
        (_memory, _length) = (memory, IdealLength);
        _slots = (Slot*)memory.Start;
        foreach (var slot in old)
        {
            if (!slot.Entry.IsNull) Insert(slot.Entry, slot.Hash);
            if (slot.EvictedHash != 0) RememberEvicted(slot.EvictedHash);
        }
    }

    private void Insert(CacheEntry entry, uint hash)
    {
        var i = HomeOf(hash);
        while (!_slots[i].Entry.IsNull) i = After(i);
        (_slots[i].Entry, _slots[i].Hash) = (entry, hash);
    }

    private int SlotOf(CacheEntry entry, uint hash)
    {
        var i = HomeOf(hash);
        for (; _slots[i].Entry.Start != entry.Start; i = After(i))
            Invariant.That(!_slots[i].Entry.IsNull, "every queued cache entry is in the hash table");
        return i;
    }

    private int HomeOf(uint hash) => (int)((ulong)hash * (uint)_length >> 32);

    private int After(int slot) => slot + 1 == _length ? 0 : slot + 1;

    private int Distance(int from, int to) => to >= from ? to - from : to - from + _length;

    private struct Slot
    {
        public CacheEntry Entry;
        public uint Hash, EvictedHash;
    }
}
