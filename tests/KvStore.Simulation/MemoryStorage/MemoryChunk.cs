using System.Buffers;
using System.Numerics;
using KvStore.Raft;

namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// A part of an in-memory file, with the last durable content of its unsynced sectors. The state of the sectors is kept
/// in bit masks, because writes and syncs are the simulator's most frequent disk operations.
/// </summary>
internal sealed class MemoryChunk
{
    public const int SectorBytes = 512;
    private const int Sectors = 32;
    public const int Bytes = Sectors * SectorBytes;

    /// <summary>Empty until something is written.</summary>
    private byte[] _bytes = [];
    /// <summary>
    /// Whether <see cref="_bytes"/> must be copied before a write. <c>Survivor</c> sets this flag, because the original
    /// chunk and its post-crash copy share the array.
    /// </summary>
    private bool _isShared;
    /// <summary>
    /// A bit mask of the written sectors. All other sectors read as zeros, regardless of the content of
    /// <see cref="_bytes"/>.
    /// </summary>
    private uint _written;
    /// <summary>A bit mask of the sectors that were written since the last sync.</summary>
    private uint _dirty;
    /// <summary>
    /// A bit mask of the dirty sectors that a failed sync has dropped. As on Linux, reads still return their new
    /// content, but no later sync makes it durable.
    /// </summary>
    private uint _dropped;
    /// <summary>The last durable content of the dirty sectors. The array is rented while any sector is dirty.</summary>
    private byte[] _durable = [];
    /// <summary>
    /// A bit mask of the dirty sectors whose durable content is saved in <see cref="_durable"/>. The durable content of
    /// the other dirty sectors is all zeros.
    /// </summary>
    private uint _kept;

    public bool IsDirty => _dirty != 0;

    public void Read(Span<byte> buffer, int offset)
    {
        if ((SectorsOf(offset, buffer.Length) & ~_written) == 0)
        {
            _bytes.AsSpan(offset, buffer.Length).CopyTo(buffer);
            return;
        }
        for (int done = 0; done < buffer.Length;)
        {
            int step = Math.Min(buffer.Length - done, SectorBytes - (offset + done) % SectorBytes);
            if ((_written & BitOf(offset + done)) == 0) buffer.Slice(done, step).Clear();
            else _bytes.AsSpan(offset + done, step).CopyTo(buffer[done..]);
            done += step;
        }
    }

    public void Put(ReadOnlySpan<byte> data, int offset)
    {
        if (data.IsEmpty) return;
        if (!data.ContainsAnyExcept((byte)0))
        {
            Clear(offset, data.Length);
            return;
        }
        if (_bytes.Length == 0) _bytes = GC.AllocateUninitializedArray<byte>(Bytes);
        Own();
        int end = offset + data.Length;
        if (offset % SectorBytes != 0) BecomeZeros(offset);
        if (end % SectorBytes != 0) BecomeZeros(end);
        data.CopyTo(_bytes.AsSpan(offset));
        _written |= SectorsOf(offset, data.Length);
    }

    public void Clear(int offset, int count)
    {
        for (int end = offset + count; offset < end;)
        {
            int step = Math.Min(end - offset, SectorBytes - offset % SectorBytes);
            if (step == SectorBytes) _written &= ~BitOf(offset);
            else if ((_written & BitOf(offset)) != 0)
            {
                Own();
                _bytes.AsSpan(offset, step).Clear();
            }
            offset += step;
        }
    }

    /// <summary>Saves the durable content of these bytes. Call this before they change.</summary>
    public void RememberDurable(int offset, int count)
    {
        uint touched = SectorsOf(offset, count);
        _dropped &= ~touched;
        uint added = touched & ~_dirty;
        _dirty |= added;
        uint worthKeeping = added & _written;
        _kept = (_kept & ~added) | worthKeeping;
        if (worthKeeping != 0 && _durable.Length == 0) _durable = ArrayPool<byte>.Shared.Rent(Bytes);
        while (worthKeeping != 0)
        {
            int first = BitOperations.TrailingZeroCount(worthKeeping);
            int run = BitOperations.TrailingZeroCount(~(worthKeeping >> first));
            _bytes.AsSpan(first * SectorBytes, run * SectorBytes).CopyTo(_durable.AsSpan(first * SectorBytes));
            worthKeeping &= ~SectorsOf(first * SectorBytes, run * SectorBytes);
        }
    }

    public void Sync()
    {
        Invariant.That((_dropped & ~_dirty) == 0);
        _dirty = _dropped;
        if (_dirty != 0 || _durable.Length == 0) return;
        ArrayPool<byte>.Shared.Return(_durable);
        _durable = [];
    }

    public void DropDirty() => _dropped = _dirty;

    /// <summary>
    /// Returns the chunk after a power cut. Each dirty sector has its new content, its old content, or a torn mix of
    /// both.
    /// </summary>
    public MemoryChunk Survivor(ref CrashDice dice, CrashPattern pattern)
    {
        _isShared = true;
        MemoryChunk survivor = new() { _bytes = _bytes, _written = _written, _isShared = true };
        for (uint left = _dirty; left != 0; left &= left - 1)
        {
            int sector = BitOperations.TrailingZeroCount(left);
            int survived = (_dropped & 1u << sector) != 0 ? 0 : dice.KeptBytes(pattern, SectorBytes);
            int from = sector * SectorBytes + survived;
            if ((_kept & 1u << sector) == 0) survivor.Clear(from, SectorBytes - survived);
            else survivor.Put(_durable.AsSpan(from, SectorBytes - survived), from);
        }
        return survivor;
    }

    private void Own()
    {
        if (!_isShared) return;
        _bytes = _bytes.AsSpan().ToArray();
        _isShared = false;
    }

    /// <summary>
    /// Zeroes the sector at this offset if it counts as unwritten. This must precede a partial write, because the array
    /// may hold arbitrary bytes there.
    /// </summary>
    private void BecomeZeros(int offset)
    {
        if ((_written & BitOf(offset)) != 0) return;
        _bytes.AsSpan(offset / SectorBytes * SectorBytes, SectorBytes).Clear();
    }

    private static uint BitOf(int offset) => 1u << offset / SectorBytes;

    private static uint SectorsOf(int offset, int count)
    {
        int first = offset / SectorBytes, last = (offset + count - 1) / SectorBytes;
        Invariant.That(count > 0 && last < Sectors);
        return uint.MaxValue >> (Sectors - 1 - last + first) << first;
    }
}
