namespace KvStore.Storage.Engine.Index;

/// <summary>
/// Lets scans skip deleted keys. For each child, a branch stores the revision from which all keys below that child are
/// deleted (<see cref="BranchContent.EmptyFrom"/>), and a scan at that revision or a later one skips the child.
/// </summary>
/// <remarks>
/// Readers need no lock. A reader chooses a published revision before it enters the tree, and the writer updates the
/// branches before it publishes a revision. Every EmptyFrom value that the reader finds therefore accounts for all
/// writes visible to that reader, even if the branch's content has since been replaced. Each value applies to the
/// child's key interval as defined by the same content. During a split, a branch can end earlier than its parent says,
/// so a reader must take the bounds of a skipped interval from the content that it examined, never from the parent.
/// </remarks>
internal static class EmptySubtrees
{
    /// <summary>The value for a subtree that has a live key.</summary>
    public const ulong Never = ulong.MaxValue;

    /// <summary>The revision from which all keys below a leaf or a branch are deleted.</summary>
    public static ulong EmptyFrom(object node) =>
        node is Leaf leaf ? leaf.EmptyFrom : ((Branch)node).Content.EmptyFrom.Max();

    /// <summary>Updates the branches above the leaf of a key. Only the writer calls it.</summary>
    /// <returns>The new value for <paramref name="node"/>.</returns>
    public static ulong Refresh(object node, ReadOnlySpan<byte> key)
    {
        if (node is not Branch { Content: var content }) return EmptyFrom(node);
        int at = content.ChildAt(key);
        ulong emptyFrom = Refresh(content.Children[at], key);
        if (content.EmptyFrom[at] != emptyFrom) Volatile.Write(ref content.EmptyFrom[at], emptyFrom);
        return emptyFrom == Never ? Never : EmptyFrom(node);
    }

    /// <summary>Advances the inclusive start of an ascending scan past subtrees that are empty at a revision.</summary>
    /// <returns>Null if all remaining subtrees are empty.</returns>
    public static byte[]? SkipAscending(object root, byte[] from, ulong revision)
    {
        for (object node = root; node is Branch { Content: var content };)
        {
            if (content.High is { } high && from.AsSpan().SequenceCompareTo(high) >= 0) return from;
            int first = content.ChildAt(from), at = first;
            while (at < content.Children.Length && Volatile.Read(ref content.EmptyFrom[at]) <= revision) at++;
            if (at < content.Children.Length)
                (node, from) = (content.Children[at], at > first ? content.Lows[at] : from);
            else if (content.High is null) return null;
            else (node, from) = (root, content.High);
        }
        return from;
    }

    /// <summary>Lowers the exclusive end of a descending scan past subtrees that are empty at a revision.</summary>
    /// <returns>Null if all remaining subtrees are empty.</returns>
    public static byte[]? SkipDescending(object root, byte[] before, ulong revision)
    {
        for (object node = root; node is Branch { Content: var content };)
        {
            if (content.High is { } high && before.AsSpan().SequenceCompareTo(high) > 0) return before;
            int last = content.ChildBelow(before), at = last;
            while (at >= 0 && Volatile.Read(ref content.EmptyFrom[at]) <= revision) at--;
            if (at >= 0) (node, before) = (content.Children[at], at < last ? content.Lows[at + 1] : before);
            else if (content.Lows[0].Length == 0) return null;
            else (node, before) = (root, content.Lows[0]);
        }
        return before;
    }
}
