using System.Runtime.InteropServices;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// A hash table from key hashes to entry numbers, using open addressing with linear probing. Its 256 shards grow
/// independently, so a resize pauses the writer only briefly. There is one writer. A reader loads a shard's table once
/// and sees every entry that was published before that.
/// </summary>
/// <remarks>
/// Each change is one release store of a slot or of a filled table, and readers load both with acquires, so they see an
/// entry only after its key and its first version. Slots never move within a table, so a probe cannot pass its entry.
/// </remarks>
internal sealed class KeyMap
{
    private const int Shards = 256;
    private const int FirstSlots = 4;
    /// <summary>Marks a removed slot. Probing continues past it.</summary>
    private const ulong Removed = 1UL << 32;

    /// <summary>
    /// Each slot has the tag (the lower half of the hash) in its upper 32 bits and the entry number in its lower 32
    /// bits. Entry 0 means none.
    /// </summary>
    private readonly ulong[]?[] _shards = new ulong[]?[Shards];
    private readonly int[] _filled = new int[Shards];

    /// <summary>Enumerates the entries whose tag matches. The caller compares the keys.</summary>
    public Probe Find(ulong hash) => new(Volatile.Read(ref _shards[hash >> 56]), (uint)hash);

    /// <summary>Prefetches the start of the shard's array, whose length <see cref="Find"/> reads.</summary>
    public void FetchShard(ulong hash)
    {
        if (_shards[hash >> 56] is { } slots) CacheLine.Fetch(ref MemoryMarshal.GetArrayDataReference(slots));
    }

    /// <summary>Prefetches the slot at which <see cref="Find"/> begins.</summary>
    public void Fetch(ulong hash)
    {
        if (_shards[hash >> 56] is { } slots) CacheLine.Fetch(ref slots[(uint)hash & (uint)(slots.Length - 1)]);
    }

    public void Add(ulong hash, int entry)
    {
        int shard = (int)(hash >> 56);
        var slots = _shards[shard];
        if (slots is null || (_filled[shard] + 1) * 4 > slots.Length * 3) slots = Resize(shard);
        int at = FreeSlot(slots, (uint)hash);
        if (slots[at] == 0) _filled[shard]++;
        Volatile.Write(ref slots[at], hash << 32 | (uint)entry);
    }

    public void Remove(ulong hash, int entry)
    {
        var slots = _shards[hash >> 56]!;
        int at = (int)((uint)hash & (uint)(slots.Length - 1));
        while ((uint)slots[at] != (uint)entry) at = (at + 1) & (slots.Length - 1);
        Volatile.Write(ref slots[at], Removed);
    }

    private static int FreeSlot(ulong[] slots, uint tag)
    {
        int at = (int)(tag & (uint)(slots.Length - 1));
        while ((uint)slots[at] != 0) at = (at + 1) & (slots.Length - 1);
        return at;
    }

    private ulong[] Resize(int shard)
    {
        var old = _shards[shard] ?? [];
        int live = 0;
        foreach (ulong slot in old) if ((uint)slot != 0) live++;
        int length = FirstSlots;
        while (length < (live + 1) * 2) length *= 2;
        var slots = new ulong[length];
        foreach (ulong slot in old) if ((uint)slot != 0) slots[FreeSlot(slots, (uint)(slot >> 32))] = slot;
        _filled[shard] = live;
        Volatile.Write(ref _shards[shard], slots);
        return slots;
    }

    /// <summary>Enumerates the probe sequence of one tag.</summary>
    public ref struct Probe(ulong[]? slots, uint tag)
    {
        private readonly uint _tag = tag;
        private uint _at = tag;
        private int _left = slots?.Length ?? 0;

        /// <summary>Gets the next entry whose tag matches. Returns false at the end of the probe sequence.</summary>
        public bool Next(out int entry)
        {
            while (_left-- > 0)
            {
                ulong slot = Volatile.Read(ref slots![_at++ & (uint)(slots.Length - 1)]);
                if (slot == 0) break;
                entry = (int)(uint)slot;
                if (entry != 0 && (uint)(slot >> 32) == _tag) return true;
            }
            entry = 0;
            return false;
        }
    }
}
