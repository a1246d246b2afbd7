namespace KvStore.Storage.Engine.Index;

/// <summary>
/// The version slots of all writes after the drop point, in order of (revision, sub): what compaction works off from
/// its front, and what a watch reads from its end. One writer; a reader holds the chunk that it is at, and the
/// collector keeps that alive.
/// </summary>
internal sealed class Journal
{
    /// <summary>The distance that <see cref="Chunk.Far"/> covers.</summary>
    private const int ChunksPerJump = 32;

    private Chunk _head = new();
    private Chunk _tail;
    /// <summary>The chunk that gets the next <see cref="Chunk.Far"/>, and the number of chunks after it.</summary>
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

    /// <summary>Fetches the place that <see cref="Add"/> writes next.</summary>
    public void FetchNext() => CacheLine.Fetch(ref _tail.Slots[_tail.Count % Chunk.Capacity]);

    /// <summary>The oldest write; 0 when there is none.</summary>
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

    /// <summary>Where a reader begins.</summary>
    public Chunk First => Volatile.Read(ref _head);

    internal sealed class Chunk
    {
        public const int Capacity = 512;

        public readonly int[] Slots = new int[Capacity];
        private int _count;
        private int _popped;
        private Chunk? _next;
        private Chunk? _far;

        /// <summary>Slots below it are written for good.</summary>
        public int Count { get => Volatile.Read(ref _count); set => Volatile.Write(ref _count, value); }
        /// <summary>Slots below it were dropped, and may be in use again.</summary>
        public int Popped { get => Volatile.Read(ref _popped); set => Volatile.Write(ref _popped, value); }
        public Chunk? Next { get => Volatile.Read(ref _next); set => Volatile.Write(ref _next, value); }
        /// <summary>
        /// In some chunks, a much later chunk that is not empty, so that a reader reaches a recent revision in few
        /// steps. If that chunk's first slot was reused, all earlier writes were dropped, so any revision is harmless.
        /// </summary>
        public Chunk? Far { get => Volatile.Read(ref _far); set => Volatile.Write(ref _far, value); }
    }
}
