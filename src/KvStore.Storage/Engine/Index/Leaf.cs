using System.Numerics;
using System.Runtime.CompilerServices;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// A leaf of the tree, with up to 64 entries stored inline in key order. It is guarded by a seqlock: the writer changes
/// it in place between <see cref="BeginChange"/> and <see cref="EndChange"/>, and a reader copies the data it needs and
/// then checks that the version is unchanged. Code inside a change must not allocate, block or invoke callbacks.
/// </summary>
/// <remarks>
/// On Arm64, a write barrier puts the odd version before the changes, and a read barrier puts the reader's loads before
/// its check, so a reader that has seen any change also sees another version. The even version is a release that the
/// reader acquires, so a reader that starts after a change sees all of it.
/// </remarks>
internal sealed class Leaf(byte[] low)
{
    /// <summary>Each entry has one bit in <see cref="Live"/>.</summary>
    public const int Capacity = 64;

    /// <summary>The inclusive lower bound of the leaf's keys.</summary>
    public readonly byte[] Low = low;

    /// <summary>Odd while the writer changes the leaf.</summary>
    private int _version;

    /// <summary>
    /// The right sibling. It is set before the parent is updated, so a reader moves right if its key is at least the
    /// sibling's <see cref="Low"/>.
    /// </summary>
    public Leaf? Next;
    public int Count;
    /// <summary>The length of the prefix that all keys of the leaf share. <see cref="Marks"/> start after it.</summary>
    public int Skip;
    /// <summary>Bit i is set if the newest version of entry i is not a tombstone.</summary>
    public ulong Live;
    /// <summary>An upper bound on the revision at which any of the leaf's deleted keys was deleted.</summary>
    public ulong LastDeletion;
    /// <summary>
    /// For each entry, the four key bytes after the shared prefix, so that most comparisons read only the leaf.
    /// </summary>
    public LeafKeyPrefixes Marks;
    public LeafEntries Entries;

    /// <summary>The revision from which all keys of the leaf are deleted. Only the writer reads it.</summary>
    public ulong EmptyFrom => Live == 0 ? LastDeletion : EmptySubtrees.Never;

    /// <summary>The bits of the positions below <paramref name="position"/>, which is from 0 to 64.</summary>
    public static ulong BitsBelow(int position) => position == Capacity ? ulong.MaxValue : (1UL << position) - 1;

    /// <summary>The position of an entry, or -1. Only the writer calls it.</summary>
    public int PositionOf(int entry) => ((ReadOnlySpan<int>)Entries)[..Count].IndexOf(entry);

    /// <summary>Records the state of the newest version at a position, as part of a change.</summary>
    public void SetNewest(int position, in VersionSlot newest)
    {
        Live = newest.IsTombstone ? Live & ~(1UL << position) : Live | 1UL << position;
        if (newest.IsTombstone) LastDeletion = Math.Max(LastDeletion, newest.Modified);
    }

    /// <summary>
    /// Copies the entries at the positions [from, to) in order, and returns their number. Deleted keys are left out
    /// unless one of them may have been deleted after <paramref name="revision"/>.
    /// </summary>
    public int CopyEntries(int from, int to, ulong revision, Span<int> target)
    {
        ulong wanted = BitsBelow(to) & ~BitsBelow(from), copied = revision >= LastDeletion ? wanted & Live : wanted;
        if (copied == 0) return 0;
        if (copied == wanted)
        {
            ((ReadOnlySpan<int>)Entries)[from..to].CopyTo(target);
            return to - from;
        }
        int count = 0;
        for (; copied != 0; copied &= copied - 1) target[count++] = Entries[BitOperations.TrailingZeroCount(copied)];
        return count;
    }

    public void BeginChange()
    {
        Volatile.Write(ref _version, _version + 1);
        Volatile.WriteBarrier();
    }

    public void EndChange() => Volatile.Write(ref _version, _version + 1);

    public int BeginRead()
    {
        var wait = new SpinWait();
        int version;
        while (((version = Volatile.Read(ref _version)) & 1) != 0) wait.SpinOnce();
        return version;
    }

    public bool StillAt(int version)
    {
        Volatile.ReadBarrier();
        return _version == version;
    }
}

[InlineArray(Leaf.Capacity)]
internal struct LeafKeyPrefixes
{
    private uint _first;
}

[InlineArray(Leaf.Capacity)]
internal struct LeafEntries
{
    private int _first;
}
