namespace KvStore.Storage.Engine.Index;

/// <summary>
/// An inner node of the B+tree. Its content is replaced as a whole, so readers need no version check. A reader that
/// uses outdated content may reach a leaf to the left of its key, and then follows the right-sibling links.
/// The content is stored with a release and loaded with an acquire, so its children are complete.
/// </summary>
internal sealed class Branch(BranchContent content)
{
    public const int Capacity = 64;

    private BranchContent _content = content;

    public BranchContent Content
    {
        get => Volatile.Read(ref _content);
        set => Volatile.Write(ref _content, value);
    }
}

/// <summary>The children of a branch in key order. They are all leaves or all branches.</summary>
/// <param name="Lows">The smallest key that belongs to each child.</param>
/// <param name="Children">The children.</param>
/// <param name="EmptyFrom">
/// For each child, the revision from which all its keys are deleted (<see cref="EmptySubtrees"/>). This is the only
/// part that the writer changes in place.
/// </param>
/// <param name="High">The exclusive end of the last child's keys, or null if it is unbounded.</param>
internal sealed record BranchContent(byte[][] Lows, object[] Children, ulong[] EmptyFrom, byte[]? High)
{
    public static BranchContent Of(object[] children, byte[]? high) =>
        new([.. children.Select(LowOf)], children, [.. children.Select(EmptySubtrees.EmptyFrom)], high);

    /// <summary>The smallest key that belongs to a leaf or a branch.</summary>
    public static byte[] LowOf(object node) => node is Leaf leaf ? leaf.Low : ((Branch)node).Content.Lows[0];

    /// <summary>
    /// Returns the last child whose lower bound is at most <paramref name="key"/>, or the first child if there is none.
    /// </summary>
    public int ChildAt(ReadOnlySpan<byte> key)
    {
        int low = 1, high = Lows.Length;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (Lows[middle].AsSpan().SequenceCompareTo(key) <= 0) low = middle + 1;
            else high = middle;
        }
        return low - 1;
    }

    /// <summary>
    /// Returns the last child whose lower bound is below <paramref name="key"/>, or the first child if there is none.
    /// </summary>
    public int ChildBelow(ReadOnlySpan<byte> key)
    {
        int low = 1, high = Lows.Length;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (Lows[middle].AsSpan().SequenceCompareTo(key) < 0) low = middle + 1;
            else high = middle;
        }
        return low - 1;
    }

    /// <summary>Returns the content after a child was split, with the new right half as a further child.</summary>
    public BranchContent WithSplitChild(int at, object right) =>
        new([.. Lows.AsSpan(..(at + 1)), LowOf(right), .. Lows.AsSpan(at + 1)],
            [.. Children.AsSpan(..(at + 1)), right, .. Children.AsSpan(at + 1)],
            [
                .. EmptyFrom.AsSpan(..at), EmptySubtrees.EmptyFrom(Children[at]), EmptySubtrees.EmptyFrom(right),
                .. EmptyFrom.AsSpan(at + 1),
            ],
            High);

    /// <summary>Returns the children [from, to).</summary>
    public BranchContent Slice(int from, int to) =>
        new(Lows[from..to], Children[from..to], EmptyFrom[from..to], to < Lows.Length ? Lows[to] : High);
}
