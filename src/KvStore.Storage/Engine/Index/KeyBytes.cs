using System.Runtime.InteropServices;
using KvStore.Raft;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// Stores the bytes of all keys in chunks. A reference packs a key's position and length into one word, so that readers
/// load it atomically. A long key has its own chunk.
/// </summary>
/// <remarks>
/// A chunk and a key's bytes are stored before the release of the reference, which readers acquire. A reader detects
/// the reuse of freed bytes as it does that of slots (<see cref="KeyIndex"/>).
/// </remarks>
internal sealed class KeyBytes
{
    private const int ChunkBits = 15;
    private const int ChunkBytes = 1 << ChunkBits;
    private const int LengthBits = 16;
    /// <summary>The part of a reference that is the key's length. All its bits are set for a long key.</summary>
    private const ulong LengthMask = (1 << LengthBits) - 1;
    private const int SharingKeyBytesMax = 8 << 10;
    /// <summary>The allocation granularity. Freed cells are kept in one free list per size.</summary>
    private const int CellBytes = 4;

    private byte[][] _chunks = [];
    private int _chunkCount;
    /// <summary>The chunk that is being filled, and its used bytes.</summary>
    private int _filling, _used = ChunkBytes;
    private readonly List<ulong>?[] _free = new List<ulong>?[SharingKeyBytesMax / CellBytes + 1];
    /// <summary>
    /// The chunk numbers of freed long keys. They are reused only for other long keys, which always occupy a whole
    /// chunk. A reader that still has a reference to the freed key therefore never reads out of bounds.
    /// </summary>
    private readonly Stack<int> _freeChunks = [];

    public ReadOnlySpan<byte> this[ulong reference]
    {
        get
        {
            ulong place = reference >> LengthBits;
            byte[] chunk = Volatile.Read(ref _chunks)[place >> ChunkBits];
            return IsLong(reference)
                ? chunk : chunk.AsSpan((int)(place & (ChunkBytes - 1)), (int)(reference & LengthMask));
        }
    }

    public int LengthOf(ulong reference) => IsLong(reference) ? this[reference].Length : (int)(reference & LengthMask);

    /// <summary>Prefetches the first bytes of a key.</summary>
    public void Fetch(ulong reference)
    {
        if ((reference & LengthMask) != 0) CacheLine.Fetch(ref MemoryMarshal.GetReference(this[reference]));
    }

    /// <summary>The size of the freed cells.</summary>
    public long SpareBytes { get; private set; }

    public ulong Add(ReadOnlySpan<byte> key)
    {
        Invariant.That(key.Length <= StoredRecord.KeyBytesMax);
        if (key.Length > SharingKeyBytesMax)
        {
            if (!_freeChunks.TryPop(out int chunk)) chunk = Grow();
            Volatile.Write(ref _chunks[chunk], key.ToArray());
            return (ulong)chunk << (ChunkBits + LengthBits) | LengthMask;
        }
        ulong place = Allocate(CellOf(key.Length));
        key.CopyTo(_chunks[place >> ChunkBits].AsSpan((int)(place & (ChunkBytes - 1))));
        return place << LengthBits | (uint)key.Length;
    }

    public void Free(ulong reference)
    {
        if (IsLong(reference))
        {
            int chunk = (int)(reference >> (ChunkBits + LengthBits));
            Volatile.Write(ref _chunks[chunk], []);
            _freeChunks.Push(chunk);
            return;
        }
        int cell = CellOf((int)(reference & LengthMask));
        SpareBytes += cell;
        (_free[cell / CellBytes] ??= []).Add(reference >> LengthBits);
    }

    private static bool IsLong(ulong reference) => (reference & LengthMask) == LengthMask;

    private static int CellOf(int length) => Math.Max(CellBytes, (length + CellBytes - 1) & -CellBytes);

    private ulong Allocate(int cell)
    {
        if (_free[cell / CellBytes] is { Count: > 0 } free)
        {
            SpareBytes -= cell;
            ulong reused = free[^1];
            free.RemoveAt(free.Count - 1);
            return reused;
        }
        if (_used + cell > ChunkBytes)
        {
            (_filling, _used) = (Grow(), 0);
            Volatile.Write(ref _chunks[_filling], new byte[ChunkBytes]);
        }
        ulong place = ((ulong)_filling << ChunkBits) | (uint)_used;
        _used += cell;
        return place;
    }

    /// <summary>Returns the number for a new chunk, and enlarges the chunk table if necessary.</summary>
    private int Grow()
    {
        if (_chunkCount == _chunks.Length)
        {
            var larger = new byte[Math.Max(4, _chunks.Length * 2)][];
            _chunks.CopyTo(larger, 0);
            Volatile.Write(ref _chunks, larger);
        }
        return _chunkCount++;
    }
}
