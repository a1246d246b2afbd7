using System.Runtime.CompilerServices;
using KvStore.Raft;

namespace KvStore.Storage.Engine.Index.Arena;

/// <summary>
/// Structs by number in chunks that never move, so that a million of them are a few thousand objects without references
/// for the collector. One writer; readers may follow any number that the writer has published. Slot 0 is never given
/// out: it means "none".
/// </summary>
/// <remarks>
/// Slots are found by address: by a reference to its array, the processor looks at that array's header first, in a
/// cache line that nothing else needs (docs/internals/decisions/record-store.md). So whoever uses a slot keeps the
/// arena alive until then.
/// </remarks>
internal sealed unsafe class SlotArena<T> where T : unmanaged
{
    private const int ChunkBits = 10;
    private const int ChunkMask = (1 << ChunkBits) - 1;

    /// <summary>Where each chunk begins: at a cache line, in one of <see cref="_memory"/>.</summary>
    private nint[] _chunks = new nint[1];
    private int _chunkCount;
    /// <summary>
    /// Arrays that the collector leaves where they are, and behind them huge pages, which it keeps as long as the
    /// arena.
    /// </summary>
    private readonly List<object> _memory = [];
    private int _next = 1;
    private readonly List<int> _free = [];

    public SlotArena() => Grow();

    /// <summary>Slots in use.</summary>
    public int Count => _next - 1 - _free.Count;

    /// <summary>The number behind the greatest slot that was ever in use.</summary>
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

    /// <summary>Fetches the slot that <see cref="Allocate"/> returns next, unless it needs a new chunk.</summary>
    public void FetchNext()
    {
        int slot = _free.Count > 0 ? _free[^1] : _next;
        if (slot >> ChunkBits < _chunkCount) CacheLine.Fetch(ref this[slot]);
    }

    /// <summary>
    /// Takes a slot back. The caller has made sure that a reader which still follows it notices
    /// (<see cref="KeyIndex"/>).
    /// </summary>
    public void Free(int slot) => _free.Add(slot);

    private void Grow()
    {
        Invariant.That(CacheLine.Bytes % sizeof(T) == 0, "no slot lies in two cache lines");
        int chunkBytes = sizeof(T) << ChunkBits;
        // Small arenas stay small.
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
    }
}
