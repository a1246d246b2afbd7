namespace KvStore.Storage.Engine.Index;

/// <summary>
/// A queue of the version slots of all writes that compaction has not dropped yet, ordered by revision and
/// sub-revision. Compaction removes writes from the front, and watches read near the end. There is one writer. A reader
/// references its current chunk, which keeps that chunk from being garbage-collected.
/// </summary>
/// <remarks>
/// A chunk's count and links are releases that follow the stores to its slots, and readers acquire them before they
/// load a slot. A write is popped before <see cref="KeyIndex"/> announces the reuse of its version slot.
/// </remarks>
internal sealed class Journal
{
    /// <summary>The number of chunks that a <see cref="Chunk.Far"/> link skips.</summary>
    private const int ChunksPerJump = 32;

    private Chunk _head = new();
    private Chunk _tail;
    /// <summary>
    /// The next chunk whose <see cref="Chunk.Far"/> link will be set, and the number of chunks after it.
    /// </summary>
    private (Chunk Chunk, int Followers) _jumpStart;

    public Journal() => (_tail, _jumpStart) = (_head, (_head, 0));

    /// <summary>The number of writes.</summary>
    public long Count { get; private set; }

    public void Add(int slot)
    {
        Count++;
        if (_tail.Count == Chunk.Capacity)
        {
            var next = new Chunk();
            _tail.Next = next;
            _tail = next;
            _jumpStart.Followers++;
        }
        _tail.Slots[_tail.Count] = slot;
        _tail.Count++;
        if (_jumpStart.Followers < ChunksPerJump) return;
        _jumpStart.Chunk.Far = _tail;
        _jumpStart = (_tail, 0);
    }

    /// <summary>Prefetches the position that <see cref="Add"/> writes next.</summary>
    public void FetchNext() => CacheLine.Fetch(ref _tail.Slots[_tail.Count % Chunk.Capacity]);

    /// <summary>Returns the version slot of the oldest write, or 0 if the journal is empty.</summary>
    public int Peek()
    {
        if (_head.Popped == Chunk.Capacity && _head.Next is { } next) Volatile.Write(ref _head, next);
        return _head.Popped < _head.Count ? _head.Slots[_head.Popped] : 0;
    }

    public void Pop()
    {
        _head.Popped++;
        Count--;
    }

    /// <summary>The oldest chunk, at which readers start.</summary>
    public Chunk First => Volatile.Read(ref _head);

    internal sealed class Chunk
    {
        public const int Capacity = 512;

        public readonly int[] Slots = new int[Capacity];
        private int _count;
        private int _popped;
        private Chunk? _next;
        private Chunk? _far;

        /// <summary>The number of filled slots. A filled slot never changes.</summary>
        public int Count { get => Volatile.Read(ref _count); set => Volatile.Write(ref _count, value); }
        /// <summary>The number of leading writes that were dropped. Their version slots may have been reused.</summary>
        public int Popped { get => Volatile.Read(ref _popped); set => Volatile.Write(ref _popped, value); }
        public Chunk? Next { get => Volatile.Read(ref _next); set => Volatile.Write(ref _next, value); }
        /// <summary>
        /// A skip link to a much later chunk that is not empty, which lets a reader reach a recent revision quickly.
        /// Only some chunks have one. A reader decides whether to follow the link from the revision of the target's
        /// first write. That write's version slot may have been reused, but then all earlier writes were dropped too,
        /// so the reader cannot skip a write that still exists.
        /// </summary>
        public Chunk? Far { get => Volatile.Read(ref _far); set => Volatile.Write(ref _far, value); }
    }
}
