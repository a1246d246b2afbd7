using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvStore.Raft;
using KvStore.Storage.Engine.Index.Arena;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// The data structures of the in-memory index, and the operations that its writer (<see cref="KeyIndex"/>) and its
/// recovery (<see cref="IndexRecovery"/>) have in common.
/// </summary>
internal sealed class IndexTables : IKeySource, IIndexMemory
{
    private const uint VersionsPerMilestone = 16;
    /// <summary>
    /// The estimated memory per version, per key entry and per tree leaf. A version's size includes its slot in the
    /// journal, and an entry's size includes its slot in the hash map.
    /// </summary>
    private const int BytesPerVersion = 68, BytesPerEntry = 40, BytesPerLeaf = 700;
    /// <summary>The memory of a key with one version, without the key's bytes.</summary>
    private const int BytesPerKey = BytesPerVersion + BytesPerEntry + 3 * BytesPerLeaf / (2 * Leaf.Capacity);
    /// <summary>
    /// The number of keys that a load adds to the tree at once. Larger batches save more cache misses, but the sender
    /// of a snapshot would have to wait for them.
    /// </summary>
    private const int LoadBatchKeys = 16 << 10;

    private long _keyBytes, _keyBytesPeak;
    /// <summary>During a load, the entries that are in the hash map but not in the tree yet. Otherwise null.</summary>
    private List<int>? _loaded;

    public SlotArena<EntrySlot> Entries { get; } = new();
    public SlotArena<VersionSlot> Versions { get; } = new();
    public KeyBytes Keys { get; } = new();
    public KeyMap Map { get; } = new();
    public KeyTree Tree { get; }
    public Journal Journal { get; } = new();
    public long LiveKeys { get; private set; }
    public long LiveBytes { get; private set; }
    public long Records { get; private set; }
    public long RecordBytes { get; private set; }

    /// <summary>The maximum length of a key that can move to index pages. Longer keys always stay in memory.</summary>
    public int PagedKeyBytesMax { get; init; }

    /// <summary>The memory of all keys, counting one version each.</summary>
    public long EntryBytes => (long)Entries.Count * BytesPerKey + _keyBytes;

    /// <summary>
    /// The part of <see cref="EntryBytes"/> that is used by keys without history, which can be moved to index pages.
    /// </summary>
    public long SettledBytes { get; private set; }

    /// <summary>The peak memory of the tables, because freed slots are kept for later keys.</summary>
    public long ResidentBytes => (long)Versions.End * BytesPerVersion + (long)Entries.End * BytesPerEntry
        + _keyBytesPeak + (long)Tree.Leaves * BytesPerLeaf;

    /// <summary>
    /// The estimated memory of the history. It assumes that the writes in the journal affect as many different keys as
    /// possible.
    /// </summary>
    public long HistoryBytes => Journal.Count * BytesPerVersion + Math.Min(Journal.Count, Entries.Count)
        * (BytesPerKey - BytesPerVersion + _keyBytes / Math.Max(1, Entries.Count));

    public IndexTables() => Tree = new KeyTree(this);

    public ReadOnlySpan<byte> KeyOf(int entry) => Keys[Volatile.Read(ref Entries[entry].Key)];

    public int KeyLengthOf(int entry) => Keys.LengthOf(Entries[entry].Key);

    public ref readonly VersionSlot NewestOf(int entry) => ref Versions[Entries[entry].Newest];

    public bool IsPageable(int entry) => KeyLengthOf(entry) <= PagedKeyBytesMax;

    public int SettledBytesOf(int entry) => BytesPerKey + KeyLengthOf(entry);

    /// <summary>Records that an entry has only one version, and that this version is not in the journal.</summary>
    public void MarkSettled(int entry)
    {
        if (!IsPageable(entry)) return;
        Versions[Entries[entry].Newest].IsSettled = true;
        SettledBytes += SettledBytesOf(entry);
    }

    /// <summary>Adjusts the totals for keys that are stored only in index pages.</summary>
    /// <param name="bytes">The size of those keys and their values.</param>
    public void CountPaged(long keys, long bytes)
    {
        LiveKeys += keys;
        LiveBytes += bytes;
        CountRecords(keys, keys * StoredRecord.HeaderBytes + bytes);
    }

    /// <summary>Counts readable records. Negative numbers count their removal.</summary>
    public void CountRecords(long records, long bytes) =>
        (Records, RecordBytes) = (Records + records, RecordBytes + bytes);

    public int NewEntry(ReadOnlySpan<byte> key)
    {
        _keyBytesPeak = Math.Max(_keyBytesPeak, _keyBytes += key.Length);
        int entry = Entries.Allocate();
        ref var slot = ref Entries[entry];
        (slot.Newest, slot.Oldest) = (0, 0);
        // Use a volatile write. The entry may be a reused one whose number a reader still has, and that reader must not
        // see the new key reference before the memory chunk that it points into.
        Volatile.Write(ref slot.Key, Keys.Add(key));
        return entry;
    }

    /// <summary>Returns a slot with a copy of the version. The slot has no owner until <see cref="Link"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int NewVersion(in VersionSlot version)
    {
        Invariant.That(version.Owner == 0, "a slot has no owner while it is being filled");
        int slot = Versions.Allocate();
        Versions[slot] = version;
        return slot;
    }

    /// <summary>The memory that was freed and is kept for later writes. Other threads read it as an estimate.</summary>
    public long SpareBytes => Entries.SpareBytes + Versions.SpareBytes + Keys.SpareBytes;

    /// <summary>Adds an initialized entry to the hash map and the tree, which makes it visible to readers.</summary>
    public void Publish(ReadOnlySpan<byte> key, ulong hash, int entry)
    {
        Map.Add(hash, entry);
        if (_loaded is null) Tree.Add(key, entry, NewestOf(entry));
        else
        {
            _loaded.Add(entry);
            if (_loaded.Count == LoadBatchKeys) CompleteTree();
        }
    }

    /// <summary>
    /// Lets <see cref="Publish"/> collect new keys and add them to the tree in key order, so that consecutive keys use
    /// the same branches. Until <see cref="EndLoad"/>, every use of the tree must follow <see cref="CompleteTree"/>.
    /// </summary>
    public void BeginLoad() => _loaded ??= [];

    public void EndLoad()
    {
        if (_loaded is null) return;
        CompleteTree();
        _loaded = null;
    }

    /// <summary>Adds the keys that a load has collected to the tree.</summary>
    public void CompleteTree()
    {
        if (_loaded is not { Count: > 0 }) return;
        EntrySort.Sort(this, CollectionsMarshal.AsSpan(_loaded));
        foreach (int entry in _loaded) Tree.Add(KeyOf(entry), entry, NewestOf(entry));
        _loaded.Clear();
    }

    /// <summary>
    /// Makes an initialized version slot the entry's newest version, sets its links to older versions, and adds it to
    /// the totals.
    /// </summary>
    public void Link(int entry, int slot)
    {
        LinkWithoutCounting(entry, slot);
        CountAdded(KeyLengthOf(entry), Versions[slot]);
    }

    /// <summary>Like <see cref="Link"/>, for a version from the index pages, which the totals include.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void LinkWithoutCounting(int entry, int slot)
    {
        ref var version = ref Versions[slot];
        int older = Entries[entry].Newest;
        version.Older = older;
        if (older == 0)
        {
            version.Jump = slot;
            version.Depth = 1;
            Volatile.Write(ref Entries[entry].Oldest, slot);
        }
        else
        {
            ref var previous = ref Versions[older];
            Invariant.That(version.IsAfter(previous), "a key's versions are added in order");
            UnmarkSettled(entry, ref previous);
            version.Depth = previous.Depth + 1;
            version.Jump = JumpPast(older, previous);
        }

        // A reader can reach the slot through an old skip link before it is the newest version. Both stores are
        // releases, so a reader that sees either of them also sees the slot's content.
        Volatile.Write(ref version.Owner, entry);
        Volatile.Write(ref Entries[entry].Newest, slot);
    }

    /// <summary>
    /// Removes a key from the tree and the hash map. Its slot and its bytes remain valid until they are freed.
    /// </summary>
    public void Unpublish(int entry)
    {
        CompleteTree();
        var key = KeyOf(entry);
        Tree.Remove(key, entry);
        Map.Remove(KeyHash.Of(key), entry);
        UnmarkSettled(entry, ref Versions[Entries[entry].Newest]);
        Volatile.Write(ref Entries[entry].Newest, 0);
    }

    public void Free(int entry)
    {
        _keyBytes -= KeyLengthOf(entry);
        Keys.Free(Entries[entry].Key);
        Entries.Free(entry);
    }

    private void UnmarkSettled(int entry, ref VersionSlot newest)
    {
        if (!newest.IsSettled) return;
        newest.IsSettled = false;
        SettledBytes -= SettledBytesOf(entry);
    }

    /// <summary>
    /// Returns the older version that a new version's skip link (jump) points to. Every sixteenth version of a key is a
    /// milestone, and each other version links to the previous milestone. The milestones form a skew-binary skip list
    /// (Myers): if the two preceding jumps have equal lengths, the new jump spans both. The length of a jump depends
    /// only on the version's position in the key's history. Most versions can therefore be linked without reading older
    /// versions, which would cause cache misses.
    /// </summary>
    private int JumpPast(int older, in VersionSlot previous)
    {
        if (IsMilestone(previous.Depth)) return older;
        if (!IsMilestone(previous.Depth + 1)) return previous.Jump;
        var milestone = previous.Jump;
        ref var last = ref Versions[milestone];
        if (!IsInHistory(last, previous)) return older;
        // The oldest version serves as the first milestone.
        if (!HasLongJump(previous.Depth / VersionsPerMilestone + 1)) return milestone;
        ref var jump = ref Versions[last.Jump];
        return IsInHistory(jump, last) ? jump.Jump : milestone;
    }

    private static bool IsMilestone(uint depth) => depth % VersionsPerMilestone == 0;

    /// <summary>
    /// Whether the lowest nonzero digit of a number in the skew-binary system (weights 1, 3, 7, 15, …) has a weight
    /// above 1.
    /// </summary>
    private static bool HasLongJump(uint number)
    {
        while (number > 2)
        {
            var weight = (uint)((1UL << BitOperations.Log2(number + 1)) - 1);
            number -= weight;
        }
        return number == 0;
    }

    /// <summary>
    /// Whether a jump still leads to an older version of the same key. A slot that was freed has no owner until it is
    /// completely refilled, and then either belongs to another key or holds a newer version. The owner is therefore
    /// read first and with an acquire, and the caller must read the target's other fields afterwards.
    /// </summary>
    private static bool IsInHistory(in VersionSlot target, in VersionSlot from) =>
        Volatile.Read(in target.Owner) == from.Owner && from.IsAfter(target);

    /// <summary>Counts the entries whose keys are less than <paramref name="key"/>. They must be sorted.</summary>
    public int CountBelow(ReadOnlySpan<int> entries, ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, entries.Length);
        while (low < high)
        {
            int middle = (low + high) / 2;
            if (KeyOf(entries[middle]).SequenceCompareTo(key) < 0) low = middle + 1;
            else high = middle;
        }
        return low;
    }

    /// <summary>Prefetches entries, and then their keys and newest versions, so that cache misses overlap.</summary>
    public void Prefetch(ReadOnlySpan<int> entries)
    {
        foreach (int entry in entries) CacheLine.Fetch(ref Entries[entry]);
        foreach (int entry in entries)
        {
            CacheLine.Fetch(ref Versions[Volatile.Read(ref Entries[entry].Newest)]);
            Keys.Fetch(Volatile.Read(ref Entries[entry].Key));
        }
    }

    /// <summary>Returns the entry of a key, or 0 if there is none.</summary>
    public int Find(ReadOnlySpan<byte> key, ulong hash)
    {
        var probe = Map.Find(hash);
        while (probe.Next(out int entry))
            if (KeyOf(entry).SequenceEqual(key)) return entry;
        return 0;
    }

    /// <summary>
    /// Returns the slot of the newest version at or before a revision, and the slot of the next newer version.
    /// </summary>
    public int FindVersion(int entry, ulong at, out int newer)
    {
        newer = 0;
        int slot = Volatile.Read(ref Entries[entry].Newest);
        while (slot != 0)
        {
            ref var version = ref Versions[slot];
            if (version.Modified <= at) return slot;

            newer = slot;
            int jump = Volatile.Read(ref version.Jump);
            ref var target = ref Versions[jump];
            bool canJump = IsInHistory(target, version) && target.Modified > at;
            slot = canJump ? jump : Volatile.Read(ref version.Older);
        }
        return 0;
    }

    /// <summary>Subtracts a key and all of its versions from the totals.</summary>
    public void Uncount(int entry)
    {
        int keyLength = KeyLengthOf(entry), newest = Entries[entry].Newest;
        for (int slot = newest; slot != 0; slot = Versions[slot].Older)
            CountRecords(-1, -StoredRecord.BytesOf(keyLength, Versions[slot].ValueLength));
        if (Versions[newest].IsTombstone) return;
        LiveKeys--;
        LiveBytes -= keyLength + Versions[newest].ValueLength;
    }

    /// <summary>Changes each total with one store, so that other threads never see an overwrite as a delete.</summary>
    private void CountAdded(int keyLength, in VersionSlot version)
    {
        var (keys, bytes) = version.IsTombstone ? (0, 0L) : (1, keyLength + version.ValueLength);
        ref var replaced = ref Versions[version.Older];
        if (version.Older != 0 && !replaced.IsTombstone)
        {
            keys--;
            bytes -= keyLength + replaced.ValueLength;
        }

        LiveKeys += keys;
        LiveBytes += bytes;
        CountRecords(1, StoredRecord.BytesOf(keyLength, version.ValueLength));
    }
}
