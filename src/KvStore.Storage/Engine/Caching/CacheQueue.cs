namespace KvStore.Storage.Engine.Caching;

/// <summary>
/// A first-in, first-out queue of cache entries, packed into chunks of native memory. A chunk is freed when its last
/// entry leaves, so the memory never fragments. Not thread-safe.
/// </summary>
internal sealed unsafe class CacheQueue(int chunkBytes)
{
    /// <summary>
    /// The most chunks by which <see cref="AllocatedBytes"/> exceeds <see cref="Bytes"/>: the partly used first and
    /// last chunks, and the spare chunk.
    /// </summary>
    public const int UnusedChunksMax = 3;

    private readonly Queue<Chunk> _chunks = [];
    private Chunk? _last;
    /// <summary>An emptied chunk, which is kept because new memory costs page faults.</summary>
    private NativeBlock? _spare;
    /// <summary>The offset of the oldest entry in the first chunk.</summary>
    private int _head;

    public bool IsEmpty => _last is null;

    /// <summary>The memory from the oldest entry to the newest, including the unused ends of chunks.</summary>
    public long Bytes { get; private set; }

    public long AllocatedBytes { get; private set; }

    public CacheEntry Oldest => new(_chunks.Peek().Memory.Start + _head);

    /// <summary>Appends an entry, which the caller must fill.</summary>
    public CacheEntry Enqueue(int bytes)
    {
        if (_last is null || _last.FreeBytes < bytes)
        {
            // A large entry gets a chunk of its own size, because it could leave much of a shared chunk unused.
            var next = new Chunk(Allocate(bytes > chunkBytes / 8 ? bytes : chunkBytes));
            Bytes += _last?.FreeBytes ?? 0;
            _chunks.Enqueue(_last = next);
        }
        var entry = new CacheEntry(_last.Memory.Start + _last.UsedBytes);
        _last.UsedBytes += bytes;
        Bytes += bytes;
        return entry;
    }

    public void Dequeue()
    {
        var (first, bytes) = (_chunks.Peek(), Oldest.Bytes);
        (_head, Bytes) = (_head + bytes, Bytes - bytes);
        if (_head < first.UsedBytes) return;
        _chunks.Dequeue();
        _head = 0;
        if (first == _last) _last = null;
        else Bytes -= first.FreeBytes;
        if (_spare is null && first.Memory.Bytes == chunkBytes) _spare = first.Memory;
        else
        {
            AllocatedBytes -= first.Memory.Bytes;
            first.Memory.Dispose();
        }
    }

    /// <summary>Removes all entries, and frees all memory.</summary>
    public void Clear()
    {
        while (_chunks.TryDequeue(out var chunk)) chunk.Memory.Dispose();
        _spare?.Dispose();
        (_last, _spare, _head, Bytes, AllocatedBytes) = (null, null, 0, 0, 0);
    }

    private NativeBlock Allocate(int bytes)
    {
        if (bytes == chunkBytes && _spare is { } spare)
        {
            _spare = null;
            return spare;
        }
        var memory = new NativeBlock(bytes);
        AllocatedBytes += bytes;
        return memory;
    }

    private sealed class Chunk(NativeBlock memory)
    {
        public NativeBlock Memory => memory;
        public int UsedBytes { get; set; }
        public long FreeBytes => memory.Bytes - UsedBytes;
    }
}
