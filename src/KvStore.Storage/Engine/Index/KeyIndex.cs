using System.Runtime.CompilerServices;
using KvStore.Raft;
using KvStore.Storage.Engine.Index.Arena;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// The keys in memory and their versions. The apply thread writes; readers take no locks and write nothing shared.
/// A reader passes its revision, and every later write is invisible to it, so a consistent view costs nothing.
/// </summary>
/// <remarks>
/// Slots that <see cref="Drop"/> frees may be reused at once. A reader detects this by comparing <see cref="_reuses"/>
/// before and after its read, and retries if the value has changed. The writer increments the counter after it has
/// unlinked the slots and before it reuses them. The reader's second check also keeps the slots' memory alive for the
/// whole read (<see cref="SlotArena{T}"/>).
/// <para>
/// On Arm64, the increment is a release and the reader's first load is an acquire, so a reader that sees the new value
/// also sees that the slots are unlinked. A barrier follows the increment and another precedes the second check, so a
/// reader that has seen any store to a reused slot also sees the new value. Only skip links are never unlinked. Their
/// targets are validated by <see cref="VersionSlot.Owner"/>.
/// </para>
/// </remarks>
internal sealed class KeyIndex
{
    /// <summary>A read at this revision returns the oldest version of each key.</summary>
    public static readonly Revision Oldest = new(ulong.MaxValue);

    private readonly IndexTables _tables;
    private readonly List<int> _freedVersions = [];
    private readonly List<int> _freedEntries = [];
    /// <summary>The tombstones that the current call of <see cref="Drop"/> has encountered.</summary>
    private readonly List<int> _tombstones = [];

    /// <summary>The revision of the last write that <see cref="Drop"/> took from the journal.</summary>
    private Revision _lastPopped;

    /// <summary>Incremented each time freed slots are released for reuse.</summary>
    private int _reuses;

    /// <summary>
    /// The range's bounds after a split, or null if the range was never split. Keys outside the bounds are invisible
    /// and are not counted.
    /// </summary>
    private volatile StrongBox<KeyBounds>? _bounds;
    private volatile bool _hasHiddenKeys;

    public KeyIndex(IndexTables tables) => _tables = tables;

    /// <summary>The revision up to which <see cref="Drop"/> has dropped everything.</summary>
    public Revision DroppedThrough { get; private set; }

    /// <summary>
    /// Whether compaction keeps tombstones in memory. It is set once the range has index pages, because a tombstone
    /// must then hide the key's older version in those pages until the deletion has been written to them.
    /// </summary>
    public bool KeepsTombstones { get; set; }

    /// <summary>
    /// Whether keys that a range split has put outside the bounds (see <see cref="Clip"/>) still take memory.
    /// </summary>
    public bool HasHiddenKeys => _hasHiddenKeys;

    // ---- Writer thread only ----

    public IndexTables Tables => _tables;

    /// <summary>
    /// Returns a new index on the given tables to replace this empty one. The totals for the keys in index pages are
    /// carried over.
    /// </summary>
    public KeyIndex ContinueIn(IndexTables tables)
    {
        Invariant.That(_tables.Entries.Count == 0 && _tables.Journal.Count == 0, "only an empty index is replaced");
        tables.CountPaged(_tables.LiveKeys, _tables.LiveBytes);
        tables.CountRecords(_tables.Records - tables.Records, _tables.RecordBytes - tables.RecordBytes);
        return new KeyIndex(tables)
        {
            DroppedThrough = DroppedThrough, KeepsTombstones = KeepsTombstones, _lastPopped = _lastPopped,
            _bounds = _bounds,
        };
    }

    /// <summary>
    /// Hides the keys outside the new bounds, which must lie within the current bounds. This takes one pass over the
    /// newly hidden keys.
    /// </summary>
    public void Clip(KeyBounds bounds)
    {
        foreach (int entry in EntriesOutside(bounds, _bounds?.Value ?? default)) _tables.Uncount(entry);
        (_bounds, _hasHiddenKeys) = (new StrongBox<KeyBounds>(bounds), true);
    }

    /// <summary>
    /// Frees some of the hidden keys. A version that is still in the journal keeps its slot, without an owner, until
    /// <see cref="Drop"/> reaches it.
    /// </summary>
    public void FreeHiddenKeys(int keysMax)
    {
        if (!_hasHiddenKeys) return;
        // Finish dropping a partly dropped revision first, because the loop below decides by revision alone whether a
        // version is still in the journal.
        Drop(_lastPopped);
        int head = _tables.Journal.Peek();
        var entries = EntriesOutside(_bounds!.Value, default).Take(keysMax).ToList();
        foreach (int entry in entries)
        {
            for (int slot = _tables.Entries[entry].Newest; slot != 0; slot = _tables.Versions[slot].Older)
            {
                ref var version = ref _tables.Versions[slot];
                if (head == 0 || version.Modified < _tables.Versions[head].Modified) _freedVersions.Add(slot);
                else Volatile.Write(ref version.Owner, 0);
            }
            RemoveEntry(entry);
        }
        _hasHiddenKeys = entries.Count == keysMax;
        Reuse();
        if (!_hasHiddenKeys && _tables.Tree.IsSparse) _tables.Tree.Rebuild();
    }

    private IEnumerable<int> EntriesOutside(KeyBounds inner, KeyBounds outer) =>
        (inner.Start.Length > 0 ? EntriesIn(outer.Start, inner.Start) : [])
            .Concat(inner.End.Length > 0 ? EntriesIn(inner.End, outer.End) : []);

    private IEnumerable<int> EntriesIn(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end)
    {
        var entries = new int[Leaf.Capacity];
        for (byte[]? next = start.ToArray(); next is not null;)
        {
            int count = _tables.Tree.CopyFrom(next, deletedBy: 0, entries, out next);
            for (int i = 0; i < count; i++)
            {
                if (!KeyBounds.IsBefore(_tables.KeyOf(entries[i]), end.Span)) yield break;
                yield return entries[i];
            }
        }
    }

    /// <summary>
    /// Copies the entries of one leaf that lie in [from, end) and whose newest version is not a tombstone. It reads
    /// keys only at the two ends of the interval.
    /// </summary>
    /// <returns>Where to continue, or null at the end.</returns>
    public byte[]? FindLive(ReadOnlySpan<byte> from, ReadOnlySpan<byte> end, Span<int> entries, out int count)
    {
        const ulong Newest = EmptySubtrees.Never - 1;
        if (_bounds is { } bounds)
        {
            from = bounds.Value.ClipStart(from);
            end = bounds.Value.ClipEnd(end);
        }
        count = _tables.Tree.CopyFrom(from, Newest, entries, out byte[]? next);
        if (count == 0 && next is not null) next = _tables.Tree.SkipAscending(next, Newest);
        if (next is not null && KeyBounds.IsBefore(next, end)) return next;
        while (count > 0 && !KeyBounds.IsBefore(_tables.KeyOf(entries[count - 1]), end)) count--;
        return null;
    }

    /// <summary>The key of an entry that <see cref="FindLive"/> has returned.</summary>
    public ReadOnlySpan<byte> KeyOf(int entry) => _tables.KeyOf(entry);

    /// <summary>
    /// The newest version of an entry that <see cref="FindLive"/> has returned. The caller must keep the index alive
    /// while it uses the slot.
    /// </summary>
    public ref readonly VersionSlot NewestOf(int entry) => ref _tables.NewestOf(entry);

    /// <summary>Gets a key's newest version, even if it is a tombstone or is not published yet.</summary>
    public bool TryGetNewest(in KeyLocation place, out VersionSlot version)
    {
        int slot = place.Entry == 0 ? 0 : _tables.Entries[place.Entry].Newest;
        version = slot == 0 ? default : _tables.Versions[slot];
        GC.KeepAlive(this);
        return slot != 0;
    }

    /// <summary>Adds a key's newest version.</summary>
    /// <param name="place">The result of looking up the key.</param>
    public void Add(ReadOnlySpan<byte> key, in KeyLocation place, in VersionSlot version)
    {
        int entry = place.Entry == 0 ? _tables.NewEntry(key) : place.Entry;
        int slot = _tables.NewVersion(version);
        bool wasDeleted = place.Entry != 0 && _tables.NewestOf(entry).IsTombstone;
        _tables.Link(entry, slot);
        if (place.Entry == 0) _tables.Publish(key, place.Hash, entry);
        else if (wasDeleted || version.IsTombstone)
        {
            _tables.CompleteTree();
            _tables.Tree.SetNewest(key, entry, version);
        }
        _tables.Journal.Add(slot);
    }

    /// <summary>
    /// Adds tombstones with consecutive sub-revisions to the entries that one call of <see cref="FindLive"/> returned.
    /// </summary>
    public void AddTombstones(ReadOnlySpan<int> entries, in VersionSlot first)
    {
        for (int i = 0; i < entries.Length; i++)
        {
            int slot = _tables.NewVersion(first);
            _tables.Versions[slot].Sub += (uint)i;
            _tables.Link(entries[i], slot);
            _tables.Journal.Add(slot);
        }
        _tables.Tree.SetDeleted(entries[0], entries[^1], first.Modified);
    }

    /// <summary>
    /// Prefetches the memory that lookups of these hashes will read. Each step runs for all hashes before the next
    /// step, so that the cache misses overlap. It changes nothing, and readers may call it.
    /// </summary>
    public void Touch(ReadOnlySpan<ulong> hashes)
    {
        Span<int> entries = stackalloc int[hashes.Length];
        foreach (ulong hash in hashes) _tables.Map.FetchShard(hash);
        foreach (ulong hash in hashes) _tables.Map.Fetch(hash);
        for (int i = 0; i < hashes.Length; i++) _tables.Map.Find(hashes[i]).Next(out entries[i]);
        Touch(entries);
    }

    /// <summary>Prefetches the keys and the newest versions of entries.</summary>
    public void Touch(ReadOnlySpan<int> entries)
    {
        foreach (int entry in entries) CacheLine.Fetch(ref _tables.Entries[entry]);
        foreach (int entry in entries)
        {
            ref var slot = ref _tables.Entries[entry];
            CacheLine.Fetch(ref _tables.Versions[Volatile.Read(ref slot.Newest)]);
            _tables.Keys.Fetch(Volatile.Read(ref slot.Key));
        }
        GC.KeepAlive(this);
    }

    /// <summary>
    /// Drops every version that was superseded at or before <paramref name="through"/>, and every tombstone at or
    /// before it. It stops after <paramref name="writesMax"/> writes of the journal, even within a revision.
    /// </summary>
    /// <returns>The revision up to which everything was dropped.</returns>
    public Revision Drop(Revision through, long writesMax = long.MaxValue)
    {
        int slot = _tables.Journal.Peek();
        for (; slot != 0 && _tables.Versions[slot].Modified <= through.Value && writesMax-- > 0;
             slot = _tables.Journal.Peek())
        {
            _tables.Journal.Pop();
            _lastPopped = new Revision(_tables.Versions[slot].Modified);
            if (_tables.Versions[slot].Owner == 0) _freedVersions.Add(slot);
            else DropSuperseded(slot);
        }
        foreach (int tombstone in _tombstones) DropIfOldest(tombstone);
        _tombstones.Clear();
        Reuse();
        if (slot != 0 && _tables.Versions[slot].Modified <= through.Value)
            through = new Revision(_tables.Versions[slot].Modified - 1);
        else if (_tables.Tree.IsSparse) _tables.Tree.Rebuild();
        if (through > DroppedThrough) DroppedThrough = through;
        return through;
    }

    /// <summary>
    /// Records that the oldest version of these entries is now in the index pages. Entries without another version are
    /// removed from memory.
    /// </summary>
    public void Settle(List<int> entries)
    {
        foreach (int entry in entries)
        {
            int oldest = _tables.Entries[entry].Oldest;
            _tables.Versions[oldest].IsPaged = true;
            if (oldest != _tables.Entries[entry].Newest) continue;
            if (_tables.Versions[oldest].IsTombstone) FreeVersion(oldest);
            else _freedVersions.Add(oldest);
            RemoveEntry(entry);
        }
        Reuse();
    }

    /// <summary>
    /// Drops the version that this one supersedes. Versions are dropped in order, so at most one older version remains.
    /// </summary>
    private void DropSuperseded(int slot)
    {
        ref var version = ref _tables.Versions[slot];
        int superseded = version.Older;
        if (superseded != 0)
        {
            Invariant.That(_tables.Versions[superseded].Older == 0, "a key's versions are dropped from its oldest on");
            Volatile.Write(ref version.Older, 0);
            FreeVersion(superseded);
            Volatile.Write(ref _tables.Entries[version.Owner].Oldest, slot);
        }
        if (_tables.Entries[version.Owner].Newest == slot) _tables.MarkSettled(version.Owner);
        if (version.IsTombstone && !(KeepsTombstones && _tables.IsPageable(version.Owner))) _tombstones.Add(slot);
    }

    private void DropIfOldest(int tombstone)
    {
        int entry = _tables.Versions[tombstone].Owner;
        if (_tables.Entries[entry].Oldest != tombstone) return;
        if (_tables.Entries[entry].Newest == tombstone)
        {
            FreeVersion(tombstone);
            RemoveEntry(entry);
            return;
        }
        // Keep the tombstone if the key was written again in the same revision. That later write is still in the
        // journal, and the tombstone is freed when compaction reaches it.
        if (_tables.FindVersion(entry, _tables.Versions[tombstone].Modified, out int newer) != tombstone) return;
        FreeVersion(tombstone);
        Volatile.Write(ref _tables.Versions[newer].Older, 0);
        Volatile.Write(ref _tables.Entries[entry].Oldest, newer);
    }

    private void RemoveEntry(int entry)
    {
        _tables.Unpublish(entry);
        _freedEntries.Add(entry);
    }

    private void FreeVersion(int slot)
    {
        ref var version = ref _tables.Versions[slot];
        if (!_hasHiddenKeys || _bounds!.Value.Contains(_tables.KeyOf(version.Owner)))
            _tables.CountRecords(-1, -StoredRecord.BytesOf(_tables.KeyLengthOf(version.Owner), version.ValueLength));
        _freedVersions.Add(slot);
    }

    private void Reuse()
    {
        if (_freedVersions.Count + _freedEntries.Count == 0) return;

        // Skip links still lead to these slots, so a reader that starts after the increment must see them as free.
        foreach (int slot in _freedVersions) _tables.Versions[slot].Owner = 0;
        Volatile.Write(ref _reuses, _reuses + 1);
        Interlocked.MemoryBarrier();

        foreach (int slot in _freedVersions) _tables.Versions.Free(slot);
        foreach (int entry in _freedEntries) _tables.Free(entry);
        _freedVersions.Clear();
        _freedEntries.Clear();
    }

    // ---- Any thread ----

    /// <summary>Finds the version that is visible at a revision, which may be a tombstone.</summary>
    public KeyPresence Find(ReadOnlySpan<byte> key, ulong hash, Revision at, out VersionSlot version)
    {
        version = default;
        if (_bounds is { } bounds && !bounds.Value.Contains(key)) return KeyPresence.NoVersion;
        while (true)
        {
            int reuses = Volatile.Read(ref _reuses);
            int entry = _tables.Find(key, hash), slot = entry == 0 ? 0 : VersionAt(entry, at);
            version = slot == 0 ? default : _tables.Versions[slot];
            var presence = PresenceOf(entry, slot != 0);
            if (StillAt(reuses)) return presence;
        }
    }

    /// <summary>
    /// Looks up whether the index contains exactly this record. <paramref name="dropped"/> is the revision up to which
    /// history has been dropped. A record at or before that revision can only be the key's oldest version, so that
    /// version is compared directly. Searching for it would follow skip links into freed slots.
    /// </summary>
    public KeyPresence FindRecord(ReadOnlySpan<byte> key, Revision revision, uint sub, int lineage, Revision dropped)
    {
        ulong hash = KeyHash.Of(key);
        while (true)
        {
            int reuses = Volatile.Read(ref _reuses);
            int entry = _tables.Find(key, hash);
            int slot = entry == 0 ? 0 : VersionAt(entry, revision <= dropped ? Oldest : revision);
            bool isFound = false;
            for (; slot != 0 && _tables.Versions[slot].Modified == revision.Value && !isFound;
                 slot = Volatile.Read(ref _tables.Versions[slot].Older))
                isFound = _tables.Versions[slot].Sub == sub && _tables.Versions[slot].Lineage == lineage;
            var presence = PresenceOf(entry, isFound);
            if (StillAt(reuses)) return presence;
        }
    }

    /// <summary>
    /// Reads the versions that are visible at a revision, in ascending key order from <paramref name="from"/> to at
    /// most the end of a leaf. Tombstones are included only if the page asks for them. If the page stays empty, the
    /// returned key skips all deleted keys that follow.
    /// </summary>
    /// <param name="page">Is cleared and receives the versions.</param>
    /// <returns>The key at which to continue, or null at the end.</returns>
    public byte[]? ReadAscending(ReadOnlySpan<byte> from, ReadOnlySpan<byte> end, Revision at, IndexPage page)
    {
        if (_bounds is { } bounds)
        {
            from = bounds.Value.ClipStart(from);
            end = bounds.Value.ClipEnd(end);
        }
        Span<int> entries = stackalloc int[Leaf.Capacity];
        ulong deletedBy = Math.Min(at.Value, page.TombstonesAfter);
        while (true)
        {
            int reuses = Volatile.Read(ref _reuses);
            int count = _tables.Tree.CopyFrom(from, deletedBy, entries, out byte[]? next);
            page.Clear();
            bool isPastEnd = count > 0 && !KeyBounds.IsBefore(_tables.KeyOf(entries[count - 1]), end);
            if (isPastEnd) count = _tables.CountBelow(entries[..count], end);
            _tables.Prefetch(entries[..count]);
            for (int i = 0; i < count; i++) AddVisible(entries[i], at, page);
            if (!StillAt(reuses)) continue;
            if (isPastEnd || next is null) return null;
            if (page.Count == 0) next = _tables.Tree.SkipAscending(next, deletedBy);
            return end.Length > 0 && next is not null && next.AsSpan().SequenceCompareTo(end) >= 0 ? null : next;
        }
    }

    /// <inheritdoc cref="KeyTree.SampleLeaves"/>
    public (List<byte[]> Lows, int Leaves) SampleLeaves(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end,
        int samples) => _tables.Tree.SampleLeaves(start, end, samples);

    /// <summary>
    /// Like <see cref="ReadAscending"/>, but reads the last keys in [start, before) in descending order.
    /// </summary>
    public byte[]? ReadDescending(ReadOnlySpan<byte> start, byte[]? before, Revision at, IndexPage page)
    {
        if (_bounds is { } bounds)
        {
            start = bounds.Value.ClipStart(start);
            if (!KeyBounds.Reaches(bounds.Value.End.Span, before)) before = bounds.Value.End.ToArray();
        }
        Span<int> entries = stackalloc int[Leaf.Capacity];
        ulong deletedBy = Math.Min(at.Value, page.TombstonesAfter);
        while (true)
        {
            int reuses = Volatile.Read(ref _reuses);
            int count = _tables.Tree.CopyBelow(before, deletedBy, entries, out byte[]? next);
            page.Clear();
            bool isPastStart = count > 0 && _tables.KeyOf(entries[0]).SequenceCompareTo(start) < 0;
            int first = isPastStart ? _tables.CountBelow(entries[..count], start) : 0;
            _tables.Prefetch(entries[first..count]);
            for (int i = count - 1; i >= first; i--) AddVisible(entries[i], at, page);
            if (!StillAt(reuses)) continue;
            if (isPastStart || next is null) return null;
            if (page.Count == 0) next = _tables.Tree.SkipDescending(next, deletedBy);
            return next is not null && next.AsSpan().SequenceCompareTo(start) <= 0 ? null : next;
        }
    }

    /// <summary>
    /// Fills the page with the writes after <paramref name="after"/> and up to <paramref name="through"/>, in order,
    /// starting at a position in the journal.
    /// </summary>
    /// <param name="place">Is advanced to the position at which to continue, even if no later write exists yet.</param>
    /// <returns>True if the page is full, so more writes may follow.</returns>
    public bool ReadJournal(ref JournalPosition place, Revision after, Revision through, IndexPage page)
    {
        // If the position belongs to the journal of a replaced index, continue at the start of this journal. No write
        // is missed, because the old journal had been emptied before it was replaced.
        if (place.Journal != _tables.Journal) place = JournalStart;
        while (true)
        {
            int reuses = Volatile.Read(ref _reuses);
            page.Clear();
            var next = place.Read(_tables, _bounds?.Value, after.Value, through.Value, page);
            if (!StillAt(reuses)) continue;
            place = next;
            return page.IsFull;
        }
    }

    public JournalPosition JournalStart => new(_tables.Journal, _tables.Journal.First, 0);

    private void AddVisible(int entry, Revision at, IndexPage page)
    {
        int slot = VersionAt(entry, at);
        if (slot != 0 && page.Takes(_tables.Versions[slot])) page.Add(_tables.Versions[slot], _tables.KeyOf(entry));
    }

    private int VersionAt(int entry, Revision at) =>
        at == Oldest ? Volatile.Read(ref _tables.Entries[entry].Oldest) : _tables.FindVersion(entry, at.Value, out _);

    /// <summary>
    /// Classifies the result of a lookup. An entry without a newest version counts as missing, because it has just been
    /// removed from the index and its slot has not been reused yet.
    /// </summary>
    private KeyPresence PresenceOf(int entry, bool isFound) => isFound ? KeyPresence.Found
        : entry == 0 || Volatile.Read(ref _tables.Entries[entry].Newest) == 0 ? KeyPresence.NoEntry
        : KeyPresence.NoVersion;

    private bool StillAt(int reuses)
    {
        Volatile.ReadBarrier();
        return _reuses == reuses;
    }
}
