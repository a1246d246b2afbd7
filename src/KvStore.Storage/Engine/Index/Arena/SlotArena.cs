using System.Runtime.CompilerServices;
using KvStore.Raft;
using KvStore.Storage.Platform;

namespace KvStore.Storage.Engine.Index.Arena;

/// <summary>
/// Stores structs in numbered slots, in chunks that never move. The garbage collector therefore sees a million structs
/// as a few thousand objects without references. There is one writer, and readers may access any slot whose number the
/// writer has published. Slot 0 is never allocated and means "none".
/// </summary>
/// <remarks>
/// Slots are accessed through pointers, because an array access would first load the array's header from another cache
/// line (docs/internals/decisions/record-store.md). The caller must therefore keep the arena alive while it uses a
/// slot. A reader must load a slot's number with an acquire, even in a read that it will discard. Otherwise, an Arm64
/// processor may load the table of chunks first, and that table may lack the slot's chunk.
/// </remarks>
internal sealed unsafe class SlotArena<T> where T : unmanaged
{
    private const int ChunkBits = 10;
    private const int ChunkMask = (1 << ChunkBits) - 1;

    /// <summary>
    /// The start address of each chunk. It is aligned to a cache line and points into <see cref="_memory"/>.
    /// </summary>
    private nint[] _chunks = new nint[1];
    private int _chunkCount;
    /// <summary>
    /// Keeps the memory of the chunks alive as long as the arena: pinned arrays for the first chunks, and huge pages
    /// for the rest.
    /// </summary>
    private readonly List<object> _memory = [];
    private int _next = 1;
    private readonly List<int> _free = [];

    public SlotArena() => Grow();

    /// <summary>The number of slots in use.</summary>
    public int Count => _next - 1 - _free.Count;

    /// <summary>One more than the highest slot number that was ever allocated.</summary>
    public int End => _next;

    public ref T this[int slot] =>
        ref Unsafe.AsRef<T>((T*)Volatile.Read(ref _chunks)[slot >> ChunkBits] + (slot & ChunkMask));

    /// <summary>The size of the freed slots.</summary>
    public long SpareBytes => (long)_free.Count * sizeof(T);

    public int Allocate()
    {
        if (_free.Count > 0)
        {
            int slot = _free[^1];
            _free.RemoveAt(_free.Count - 1);
            return slot;
        }
        if (_next >> ChunkBits == _chunkCount) Grow();
        return _next++;
    }

    /// <summary>Prefetches the slot that <see cref="Allocate"/> returns next, unless that needs a new chunk.</summary>
    public void FetchNext()
    {
        int slot = _free.Count > 0 ? _free[^1] : _next;
        if (slot >> ChunkBits < _chunkCount) CacheLine.Fetch(ref this[slot]);
    }

    /// <summary>
    /// Frees a slot. The caller must ensure that a reader that is still using the slot detects its reuse
    /// (<see cref="KeyIndex"/>).
    /// </summary>
    public void Free(int slot) => _free.Add(slot);

    private void Grow()
    {
        Invariant.That(CacheLine.Bytes % sizeof(T) == 0, "no slot lies in two cache lines");
        int chunkBytes = sizeof(T) << ChunkBits;
        // The first chunks are arrays, so that a small arena does not take a whole huge page.
        if ((long)_chunkCount * chunkBytes < HugePage.Bytes)
        {
            byte[] array = GC.AllocateArray<byte>(chunkBytes + CacheLine.Bytes - 1, pinned: true);
            _memory.Add(array);
            Add(((nint)Unsafe.AsPointer(ref array[0]) + CacheLine.Bytes - 1) & -CacheLine.Bytes);
            return;
        }
        var page = new HugePage();
        _memory.Add(page);
        for (int offset = 0; offset < HugePage.Bytes; offset += chunkBytes) Add(page.Start + offset);
    }

    private void Add(nint chunk)
    {
        if (_chunkCount == _chunks.Length)
        {
            var larger = new nint[_chunks.Length * 2];
            _chunks.CopyTo(larger, 0);
            Volatile.Write(ref _chunks, larger);
        }
        Volatile.Write(ref _chunks[_chunkCount++], chunk);

        // A release does not hold back later stores, and some slot numbers are stored without a release of their own.
        Volatile.WriteBarrier();
    }
}
