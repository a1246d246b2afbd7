namespace KvStore.Linearizability.Search;

/// <summary>
/// The configurations that a search has visited. A configuration consists of the completed operations that are
/// linearized, the operations of unknown outcome that were used, and the state.
/// </summary>
/// <remarks>
/// A record stores only a window of the bit set of completed operations, from the first operation that is not
/// linearized to the last operation that is. Its size therefore depends on the concurrency, not on the length of the
/// history. A configuration also counts as visited if a record has the same completed operations and state, and used a
/// subset of its operations of unknown outcome. Every continuation of the new configuration is also a continuation of
/// the recorded one.
/// </remarks>
internal sealed class VisitedSet
{
    private const int ChunkBits = 17;
    private const int ChunkWords = 1 << ChunkBits;
    private const int FirstChunkWords = 256;

    /// <summary>
    /// Record positions are 32-bit word indexes. They can address 32 GiB, which exceeds any memory budget.
    /// </summary>
    private const int ChunksMax = 1 << (32 - ChunkBits);

    private const int HeaderWords = 2;

    private readonly MemoryAccount _memory;
    private readonly int _unknownWords;
    private readonly List<ulong[]> _chunks = [];

    /// <summary>
    /// The hash buckets. Each holds the position + 1 of its first record. The length is a power of two.
    /// </summary>
    private uint[] _buckets = new uint[64];
    private int _count;
    private uint _tail;

    /// <param name="memory">The account that is charged for the set's memory.</param>
    /// <param name="unknownWords">The number of words in the bit set of operations of unknown outcome.</param>
    public VisitedSet(MemoryAccount memory, int unknownWords)
    {
        _memory = memory;
        _unknownWords = unknownWords;
        _chunks.Add(new ulong[FirstChunkWords]);
        memory.Charge((FirstChunkWords * sizeof(ulong)) + (_buckets.Length * sizeof(uint)));
    }

    /// <summary>
    /// Adds a configuration. Returns false if it was already visited, or if a visited configuration subsumes it.
    /// </summary>
    /// <param name="firstWord">The index of the window's first word. All bits in earlier words are set.</param>
    /// <param name="window">The words of the bit set from the first operation that is not linearized to the last
    /// operation that is.</param>
    /// <param name="unknown">The bit set of the operations of unknown outcome that were used.</param>
    /// <param name="state">The id of the state.</param>
    public bool TryAdd(int firstWord, ReadOnlySpan<ulong> window, ReadOnlySpan<ulong> unknown, int state)
    {
        var shape = ((ulong)(uint)state << 32) | ((ulong)(uint)firstWord << 16) | (uint)window.Length;
        var hash = Hash(shape, window);
        ref var head = ref _buckets[hash & (uint)(_buckets.Length - 1)];
        for (var at = head; at != 0;)
        {
            var record = RecordAt(at - 1);
            if ((uint)(record[0] >> 32) == hash && record[1] == shape
                && IsKnown(record[HeaderWords..], window, unknown))
                return false;
            at = (uint)record[0];
        }
        var position = Reserve(HeaderWords + window.Length + _unknownWords);
        var added = RecordAt(position);
        added[0] = ((ulong)hash << 32) | head;
        added[1] = shape;
        window.CopyTo(added[HeaderWords..]);
        unknown.CopyTo(added[(HeaderWords + window.Length)..]);
        head = position + 1;
        _count++;
        if (_count > _buckets.Length) Grow();
        return true;
    }

    private static uint Hash(ulong shape, ReadOnlySpan<ulong> window)
    {
        var hash = shape * 0x9E3779B97F4A7C15;
        foreach (var word in window) hash = ((hash ^ (hash >> 29)) + word) * 0xBF58476D1CE4E5B9;
        return (uint)((hash ^ (hash >> 32)) * 0x94D049BB133111EB >> 32);
    }

    private static bool IsKnown(Span<ulong> record, ReadOnlySpan<ulong> window, ReadOnlySpan<ulong> unknown)
    {
        for (var i = 0; i < window.Length; i++)
        {
            if (record[i] != window[i]) return false;
        }
        for (var i = 0; i < unknown.Length; i++)
        {
            if ((record[window.Length + i] & ~unknown[i]) != 0) return false;
        }
        return true;
    }

    private Span<ulong> RecordAt(uint position) =>
        _chunks[(int)(position >> ChunkBits)].AsSpan((int)(position & (ChunkWords - 1)));

    /// <summary>Allocates space for a record within a single chunk, and returns its position.</summary>
    private uint Reserve(int words)
    {
        Invariant.That(words <= ChunkWords);
        var position = (_tail & (ChunkWords - 1)) + words > ChunkWords ? (_tail | (ChunkWords - 1)) + 1 : _tail;
        var (chunk, end) = ((int)(position >> ChunkBits), (int)(position & (ChunkWords - 1)) + words);
        if (chunk == _chunks.Count || end > _chunks[chunk].Length) Extend(chunk, end);
        _tail = position + (uint)words;
        return position;
    }

    /// <summary>
    /// Adds or enlarges a chunk. The first chunk grows by doubling, so that small searches use little memory. Later
    /// chunks are allocated at full size.
    /// </summary>
    private void Extend(int chunk, int words)
    {
        Invariant.That(chunk < ChunksMax);
        var length = chunk > 0 ? ChunkWords : Math.Min(ChunkWords, Math.Max(words, _chunks[0].Length * 2));
        _memory.Charge((long)length * sizeof(ulong));
        if (chunk == _chunks.Count)
        {
            _chunks.Add(new ulong[length]);
            return;
        }
        var grown = _chunks[chunk];
        Array.Resize(ref grown, length);
        _chunks[chunk] = grown;
    }

    /// <summary>
    /// Enlarges the hash table if the memory budget allows it. Otherwise the bucket chains grow longer until the
    /// allocation of a chunk exceeds the budget.
    /// </summary>
    private void Grow()
    {
        var length = (long)_buckets.Length * 4;
        if (length > 1 << 29 || !_memory.CanAfford(length * sizeof(uint))) return;
        _memory.Charge(length * sizeof(uint));
        var heads = _buckets;
        _buckets = new uint[length];
        foreach (var head in heads)
        {
            for (var at = head; at != 0;)
            {
                var record = RecordAt(at - 1);
                var following = (uint)record[0];
                ref var bucket = ref _buckets[(record[0] >> 32) & (ulong)(length - 1)];
                record[0] = (record[0] & 0xFFFF_FFFF_0000_0000) | bucket;
                bucket = at;
                at = following;
            }
        }
    }
}
