using System.Buffers.Binary;
using KvStore.Raft;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// A B+tree of entry numbers in key order, with right-sibling links (Lehman and Yao). There is one writer, and readers
/// take no locks. Leaves are never merged in place. When removals have left the tree nearly empty, the writer builds a
/// new tree instead (<see cref="IsSparse"/>).
/// </summary>
internal sealed class KeyTree(IKeySource keys)
{
    private object _root = new Leaf([]);
    private int _leaves = 1;
    private int _count;
    /// <summary>The leaf that <see cref="Locate"/> found last. It is always part of the current tree.</summary>
    private Leaf? _recent;

    public int Leaves => _leaves;

    /// <summary>
    /// Whether less than an eighth of the leaf slots are used, in a tree that is large enough to be worth rebuilding.
    /// </summary>
    public bool IsSparse => _leaves > 16 && (long)_count * 8 < (long)_leaves * Leaf.Capacity;

    /// <summary>Like <see cref="IsSparse"/>, but with a threshold of a third of the slots.</summary>
    public bool IsThin => _leaves > 16 && (long)_count * 3 < (long)_leaves * Leaf.Capacity;

    // ---- Writer thread only ----

    /// <summary>Adds an entry whose key is not in the tree yet.</summary>
    public void Add(ReadOnlySpan<byte> key, int entry, in VersionSlot newest)
    {
        _count++;
        var leaf = FindLeaf(key);
        if (leaf.Count == Leaf.Capacity)
        {
            if (SplitBelow(_root, key) is { } right)
                Volatile.Write(ref _root, new Branch(BranchContent.Of([_root, right], high: null)));
            leaf = FindLeaf(key);
        }
        ulong emptyFrom = leaf.EmptyFrom;
        Insert(leaf, LowerBound(leaf, key), key, entry, newest);
        if (leaf.EmptyFrom != emptyFrom) EmptySubtrees.Refresh(_root, key);
    }

    /// <summary>Records that an entry was deleted or created again, before that revision is published.</summary>
    public void SetNewest(ReadOnlySpan<byte> key, int entry, in VersionSlot newest)
    {
        var (leaf, at) = Locate(key, entry);
        ulong emptyFrom = leaf.EmptyFrom;
        leaf.BeginChange();
        leaf.SetNewest(at, newest);
        leaf.EndChange();
        if (leaf.EmptyFrom != emptyFrom) EmptySubtrees.Refresh(_root, key);
    }

    /// <summary>
    /// Marks two entries of one leaf, and all entries between them, as deleted (see <see cref="SetNewest"/>).
    /// </summary>
    public void SetDeleted(int firstEntry, int lastEntry, ulong revision)
    {
        var key = keys.KeyOf(firstEntry);
        var (leaf, first) = Locate(key, firstEntry);
        int last = leaf.PositionOf(lastEntry);
        Invariant.That(last >= first, "the entries are in one leaf, in order");
        leaf.BeginChange();
        leaf.Live &= Leaf.BitsBelow(first) | ~Leaf.BitsBelow(last + 1);
        leaf.LastDeletion = Math.Max(leaf.LastDeletion, revision);
        leaf.EndChange();
        if (leaf.Live == 0) EmptySubtrees.Refresh(_root, key);
    }

    public void Remove(ReadOnlySpan<byte> key, int entry)
    {
        var (leaf, at) = Locate(key, entry);
        ulong emptyFrom = leaf.EmptyFrom, below = Leaf.BitsBelow(at);
        leaf.BeginChange();
        ((Span<uint>)leaf.Marks)[(at + 1)..leaf.Count].CopyTo(((Span<uint>)leaf.Marks)[at..]);
        ((Span<int>)leaf.Entries)[(at + 1)..leaf.Count].CopyTo(((Span<int>)leaf.Entries)[at..]);
        leaf.Live = (leaf.Live & below) | (leaf.Live >> 1 & ~below);
        leaf.Count--;
        leaf.EndChange();
        _count--;
        if (leaf.EmptyFrom != emptyFrom) EmptySubtrees.Refresh(_root, key);
    }

    /// <summary>
    /// Replaces the tree with one whose leaves are more than half full on average. A reader inside the old tree still
    /// sees the old content. Leaves are copied whole, so keys are read only where two leaves are merged.
    /// </summary>
    public void Rebuild()
    {
        var last = new Leaf([]);
        List<object> level = [last];
        var joined = new List<Leaf>();
        for (var leaf = FindLeaf([]); leaf is not null; leaf = leaf.Next)
        {
            if (leaf.Count == 0) continue;
            if (last.Count + leaf.Count > Leaf.Capacity) level.Add(last = last.Next = new Leaf(leaf.Low));
            if (last.Count > 0 && joined.LastOrDefault() != last) joined.Add(last);
            Append(last, leaf);
        }
        foreach (var leaf in joined) SetMarks(leaf);
        (_leaves, _recent) = (level.Count, null);
        while (level.Count > 1) level = ParentsOf(level);
        Volatile.Write(ref _root, level[0]);
    }

    /// <summary>
    /// Appends a leaf's entries. The target's <see cref="Leaf.Marks"/> are valid afterwards only if it was empty.
    /// </summary>
    private static void Append(Leaf target, Leaf source)
    {
        ((ReadOnlySpan<int>)source.Entries)[..source.Count].CopyTo(((Span<int>)target.Entries)[target.Count..]);
        (target.Marks, target.Skip) = (source.Marks, source.Skip);
        target.Live |= source.Live << target.Count;
        target.LastDeletion = Math.Max(target.LastDeletion, source.LastDeletion);
        target.Count += source.Count;
    }

    private static List<object> ParentsOf(List<object> nodes)
    {
        var groups = nodes.Chunk(Branch.Capacity).ToList();
        return
        [
            .. groups.Select((children, i) => new Branch(
                BranchContent.Of(children, i + 1 < groups.Count ? BranchContent.LowOf(groups[i + 1][0]) : null))),
        ];
    }

    /// <summary>
    /// Returns the leaf and position of an entry. It tries the most recently found leaf before searching the tree,
    /// because keys are often deleted in order.
    /// </summary>
    private (Leaf Leaf, int Position) Locate(ReadOnlySpan<byte> key, int entry)
    {
        int position = _recent?.PositionOf(entry) ?? -1;
        if (position >= 0) return (_recent!, position);
        _recent = FindLeaf(key);
        position = _recent.PositionOf(entry);
        Invariant.That(position >= 0, "an entry is in the leaf of its key");
        return (_recent, position);
    }

    /// <summary>Splits the full leaf of a key, and every branch above it that overflows.</summary>
    /// <returns>The new right neighbour of <paramref name="node"/>, or null if that node was not split.</returns>
    private object? SplitBelow(object node, ReadOnlySpan<byte> key)
    {
        if (node is Leaf leaf) return SplitLeaf(leaf, key);
        var branch = (Branch)node;
        var content = branch.Content;
        int at = content.ChildAt(key);
        if (SplitBelow(content.Children[at], key) is not { } right) return null;
        content = content.WithSplitChild(at, right);
        int count = content.Children.Length;
        if (count <= Branch.Capacity)
        {
            branch.Content = content;
            return null;
        }
        int half = at + 2 == count ? count - 1 : count / 2;
        branch.Content = content.Slice(0, half);
        return new Branch(content.Slice(half, count));
    }

    private Leaf SplitLeaf(Leaf leaf, ReadOnlySpan<byte> key)
    {
        // When keys are inserted in ascending order, the split keeps the left leaf full instead of half full.
        bool isAppend = leaf.Next is null && LowerBound(leaf, key) == Leaf.Capacity;
        int half = isAppend ? Leaf.Capacity : Leaf.Capacity / 2;
        var firstRight = isAppend ? key : keys.KeyOf(leaf.Entries[half]);
        int shared = keys.KeyOf(leaf.Entries[half - 1]).CommonPrefixLength(firstRight);
        var right = new Leaf(firstRight[..(shared + 1)].ToArray())
        {
            Next = leaf.Next, Count = Leaf.Capacity - half,
            Live = isAppend ? 0 : leaf.Live >> half, LastDeletion = isAppend ? 0 : leaf.LastDeletion,
        };
        ((ReadOnlySpan<int>)leaf.Entries)[half..].CopyTo(right.Entries);
        SetMarks(right);
        leaf.BeginChange();
        leaf.Count = half;
        leaf.Live &= Leaf.BitsBelow(half);
        leaf.Next = right;
        SetMarks(leaf);
        leaf.EndChange();
        _leaves++;
        return right;
    }

    private void Insert(Leaf leaf, int at, ReadOnlySpan<byte> key, int entry, in VersionSlot newest)
    {
        leaf.BeginChange();
        Span<uint> marks = leaf.Marks;
        Span<int> entries = leaf.Entries;
        marks[at..leaf.Count].CopyTo(marks[(at + 1)..]);
        entries[at..leaf.Count].CopyTo(entries[(at + 1)..]);
        entries[at] = entry;
        ulong below = Leaf.BitsBelow(at);
        leaf.Live = (leaf.Live & below) | (leaf.Live & ~below) << 1;
        leaf.SetNewest(at, newest);
        leaf.Count++;
        bool isEdge = at == 0 || at == leaf.Count - 1;
        if (isEdge && (leaf.Count <= 2 || SharedBytes(leaf) < leaf.Skip)) SetMarks(leaf);
        else marks[at] = MarkOf(key, leaf.Skip);
        leaf.EndChange();
    }

    private int SharedBytes(Leaf leaf) =>
        keys.KeyOf(leaf.Entries[0]).CommonPrefixLength(keys.KeyOf(leaf.Entries[leaf.Count - 1]));

    private void SetMarks(Leaf leaf)
    {
        leaf.Skip = leaf.Count < 2 ? 0 : SharedBytes(leaf);
        for (int i = 0; i < leaf.Count; i++) leaf.Marks[i] = MarkOf(keys.KeyOf(leaf.Entries[i]), leaf.Skip);
    }

    private static uint MarkOf(ReadOnlySpan<byte> key, int skip)
    {
        if (key.Length >= skip + 4) return BinaryPrimitives.ReadUInt32BigEndian(key[skip..]);
        uint mark = 0;
        for (int i = 0; i < 4; i++) mark = mark << 8 | (skip + i < key.Length ? key[skip + i] : 0u);
        return mark;
    }

    // ---- Any thread ----

    /// <summary>
    /// Copies the entries of one leaf, starting at the first key that is at least <paramref name="from"/>.
    /// </summary>
    /// <param name="deletedBy">Keys whose last write is a delete up to this revision may be left out.</param>
    /// <param name="next">Where to continue; null after the last leaf.</param>
    public int CopyFrom(ReadOnlySpan<byte> from, ulong deletedBy, Span<int> target, out byte[]? next)
    {
        var leaf = FindLeaf(from);
        while (true)
        {
            int version = leaf.BeginRead();
            var right = leaf.Next;
            int copied = leaf.CopyEntries(LowerBound(leaf, from), leaf.Count, deletedBy, target);
            if (!leaf.StillAt(version)) continue;
            if (right is not null && right.Low.AsSpan().SequenceCompareTo(from) <= 0)
            {
                leaf = right;
                continue;
            }
            next = right?.Low;
            return copied;
        }
    }

    /// <summary>
    /// Copies, in ascending order, the entries of the leaf that holds the last keys below <paramref name="before"/>. A
    /// null bound selects the last leaf of the tree.
    /// </summary>
    /// <param name="deletedBy">As in <see cref="CopyFrom"/>.</param>
    /// <param name="next">Where to continue; null after the first leaf.</param>
    public int CopyBelow(byte[]? before, ulong deletedBy, Span<int> target, out byte[]? next)
    {
        var leaf = FindLeafBelow(before);
        while (true)
        {
            int version = leaf.BeginRead();
            var right = leaf.Next;
            int copied = leaf.CopyEntries(0, before is null ? leaf.Count : LowerBound(leaf, before), deletedBy, target);
            if (!leaf.StillAt(version)) continue;
            if (right is not null && (before is null || right.Low.AsSpan().SequenceCompareTo(before) < 0))
            {
                leaf = right;
                continue;
            }
            next = leaf.Low.Length == 0 ? null : leaf.Low;
            return copied;
        }
    }

    /// <inheritdoc cref="EmptySubtrees.SkipAscending"/>
    public byte[]? SkipAscending(byte[] from, ulong revision) =>
        EmptySubtrees.SkipAscending(Volatile.Read(ref _root), from, revision);

    /// <inheritdoc cref="EmptySubtrees.SkipDescending"/>
    public byte[]? SkipDescending(byte[] before, ulong revision) =>
        EmptySubtrees.SkipDescending(Volatile.Read(ref _root), before, revision);

    /// <summary>
    /// Returns the lowest key of at most <paramref name="samples"/> evenly spaced leaves that cover [start, end), and
    /// the total number of leaves in that interval. It reads only branches, and may miss leaves during concurrent
    /// writes.
    /// </summary>
    public (List<byte[]> Lows, int Leaves) SampleLeaves(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, int samples)
    {
        if (Volatile.Read(ref _root) is not Branch root) return ([[]], 1);
        var runs = new List<ArraySegment<byte[]>>();
        CollectLeaves(root.Content, start, end, runs);
        var (leaves, lows, passed) = (runs.Sum(run => run.Count), new List<byte[]>(), 0);
        var step = Math.Max(1, (double)leaves / samples);
        foreach (var run in runs)
        {
            while ((int)((lows.Count + 0.5) * step) - passed is var at && at < run.Count) lows.Add(run[at]);
            passed += run.Count;
        }
        return (lows, leaves);
    }

    private static void CollectLeaves(BranchContent content, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end,
        List<ArraySegment<byte[]>> runs)
    {
        var (first, last) = (content.ChildAt(start), end.IsEmpty ? content.Lows.Length - 1 : content.ChildBelow(end));
        if (content.Children[0] is Leaf) runs.Add(new ArraySegment<byte[]>(content.Lows, first, last - first + 1));
        else for (var i = first; i <= last; i++) CollectLeaves(((Branch)content.Children[i]).Content, start, end, runs);
    }

    private Leaf FindLeaf(ReadOnlySpan<byte> key)
    {
        object node = Volatile.Read(ref _root);
        while (node is Branch branch)
        {
            var content = branch.Content;
            node = content.Children[content.ChildAt(key)];
        }
        return (Leaf)node;
    }

    private Leaf FindLeafBelow(byte[]? key)
    {
        object node = Volatile.Read(ref _root);
        while (node is Branch branch)
        {
            var content = branch.Content;
            node = content.Children[key is null ? content.Children.Length - 1 : content.ChildBelow(key)];
        }
        return (Leaf)node;
    }

    /// <summary>
    /// Returns the first position whose key is at least <paramref name="key"/>. During a concurrent write, the result
    /// may be wrong, but it is never out of bounds. The count and the entry numbers are loaded with acquires, because
    /// they are used before the leaf's version is checked (<see cref="Arena.SlotArena{T}"/>).
    /// </summary>
    private int LowerBound(Leaf leaf, ReadOnlySpan<byte> key)
    {
        int low = 0, high = Math.Min(Volatile.Read(ref leaf.Count), Leaf.Capacity), skip = leaf.Skip;
        if (high == 0) return 0;
        if (skip > 0)
        {
            var shared = KeyAt(leaf, 0);
            int order = key[..Math.Min(skip, key.Length)].SequenceCompareTo(shared[..Math.Min(skip, shared.Length)]);
            if (order != 0) return order < 0 ? 0 : high;
        }
        uint mark = MarkOf(key, skip);
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            uint found = leaf.Marks[middle];
            bool isBelow = found != mark ? found < mark : KeyAt(leaf, middle).SequenceCompareTo(key) < 0;
            if (isBelow) low = middle + 1;
            else high = middle;
        }
        return low;
    }

    private ReadOnlySpan<byte> KeyAt(Leaf leaf, int position) => keys.KeyOf(Volatile.Read(ref leaf.Entries[position]));
}

/// <summary>Resolves an entry number to its key.</summary>
internal interface IKeySource
{
    ReadOnlySpan<byte> KeyOf(int entry);
}
