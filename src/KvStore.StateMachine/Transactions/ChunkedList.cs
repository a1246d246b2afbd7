namespace KvStore.StateMachine.Transactions;

/// <summary>
/// A list that grows without being copied, in chunks that stay off the large object heap. Allocations on that heap
/// trigger full garbage collections, which pause every thread of the node.
/// </summary>
internal sealed class ChunkedList<T>
{
    /// <summary>
    /// The number of items per chunk. That is 24 KiB to 64 KiB for items of 12 to 32 bytes, which is below the large
    /// object threshold of 85,000 bytes.
    /// </summary>
    private const int PieceLength = 2048;

    private readonly List<T[]> _pieces = [];

    public int Count { get; private set; }

    public T this[int index] => _pieces[index / PieceLength][index % PieceLength];

    public void Add(T item)
    {
        // The first chunk starts small and grows, because most lists have only a few items.
        if (Count == 0) _pieces.Add(new T[4]);
        else if (Count == _pieces[0].Length && Count < PieceLength) Grow();
        else if (Count % PieceLength == 0) _pieces.Add(new T[PieceLength]);
        _pieces[^1][Count % PieceLength] = item;
        Count++;
    }

    private void Grow()
    {
        var first = _pieces[0];
        Array.Resize(ref first, 2 * first.Length);
        _pieces[0] = first;
    }
}
