using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>
/// Stores items by key interval, and finds the items whose intervals contain a key. It is a treap ordered by (start,
/// number), in which each node stores the greatest end in its subtree. Priorities are hashes of the numbers, so the
/// shape is deterministic.
/// </summary>
internal sealed class IntervalTree<T> where T : class
{
    private Node? _root;

    public bool IsEmpty => _root is null;

    /// <param name="start">The inclusive start of the interval.</param>
    /// <param name="end">The exclusive end of the interval, or empty for no upper bound.</param>
    /// <param name="number">A unique number for the interval.</param>
    /// <param name="item">The item to store.</param>
    public void Add(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, ulong number, T item)
    {
        var added = new Node(start, end, number, StableHash.Compute(number, 0), item);
        Split(_root, added, out var left, out var right);
        _root = Join(Join(left, added), right);
    }

    public void Remove(ReadOnlyMemory<byte> start, ulong number) => _root = Remove(_root, start.Span, number);

    /// <summary>Adds the items of all intervals that contain the key, ordered by (start, number).</summary>
    public void Find(ReadOnlySpan<byte> key, List<T> found) => Find(_root, key, found);

    private static void Find(Node? node, ReadOnlySpan<byte> key, List<T> found)
    {
        while (node is not null && EndsAfter(node.Farthest, key))
        {
            Find(node.Left, key, found);
            if (node.Start.Span.SequenceCompareTo(key) > 0) return;
            if (EndsAfter(node.End, key)) found.Add(node.Item);
            node = node.Right;
        }
    }

    private static bool EndsAfter(ReadOnlyMemory<byte> end, ReadOnlySpan<byte> key) =>
        KeyBounds.IsBefore(key, end.Span);

    private static int Compare(Node node, ReadOnlySpan<byte> start, ulong number)
    {
        var order = node.Start.Span.SequenceCompareTo(start);
        return order != 0 ? order : node.Number.CompareTo(number);
    }

    private static void Split(Node? node, Node at, out Node? left, out Node? right)
    {
        if (node is null) left = right = null;
        else if (Compare(node, at.Start.Span, at.Number) < 0)
        {
            Split(node.Right, at, out node.Right, out right);
            left = node;
        }
        else
        {
            Split(node.Left, at, out left, out node.Left);
            right = node;
        }
        node?.Measure();
    }

    private static Node? Join(Node? left, Node? right)
    {
        if (left is null || right is null) return left ?? right;
        Node top;
        if (left.Priority > right.Priority)
        {
            top = left;
            top.Right = Join(left.Right, right);
        }
        else
        {
            top = right;
            top.Left = Join(left, right.Left);
        }
        top.Measure();
        return top;
    }

    private static Node? Remove(Node? node, ReadOnlySpan<byte> start, ulong number)
    {
        if (node is null) return null;
        var order = Compare(node, start, number);
        if (order == 0) return Join(node.Left, node.Right);
        if (order > 0) node.Left = Remove(node.Left, start, number);
        else node.Right = Remove(node.Right, start, number);
        node.Measure();
        return node;
    }

    private sealed class Node(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, ulong number, ulong priority,
        T item)
    {
        public readonly ReadOnlyMemory<byte> Start = start;
        public readonly ReadOnlyMemory<byte> End = end;
        public readonly ulong Number = number;
        public readonly ulong Priority = priority;
        public readonly T Item = item;
        public Node? Left;
        public Node? Right;
        /// <summary>The greatest end in this node's subtree, or empty if an interval has no upper bound.</summary>
        public ReadOnlyMemory<byte> Farthest = end;

        public void Measure()
        {
            Farthest = End;
            Reach(Left);
            Reach(Right);
        }

        private void Reach(Node? child)
        {
            if (child is null || Farthest.IsEmpty) return;
            if (child.Farthest.IsEmpty || child.Farthest.Span.SequenceCompareTo(Farthest.Span) > 0)
                Farthest = child.Farthest;
        }
    }
}
