namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// The sparse content of one in-memory file. Data that was written since the last sync can be lost in a crash.
/// </summary>
internal sealed class MemoryFileContent
{
    /// <summary>The chunks of the file. A null chunk reads as zeros, also after a crash.</summary>
    private readonly List<MemoryChunk?> _chunks = [];
    private readonly List<MemoryChunk> _dirty = [];
    private long _durableLength;

    public long Length { get; private set; }

    public int Read(Span<byte> buffer, long offset)
    {
        int count = (int)Math.Clamp(Length - offset, 0, buffer.Length);
        for (int done = 0; done < count;)
        {
            int step = StepAt(offset + done, count - done);
            MemoryChunk? chunk = ChunkAt(offset + done);
            if (chunk is null) buffer.Slice(done, step).Clear();
            else chunk.Read(buffer.Slice(done, step), PlaceOf(offset + done));
            done += step;
        }
        return count;
    }

    public void Write(ReadOnlySpan<byte> data, long offset)
    {
        if (data.IsEmpty) return;
        RememberDurable(offset, offset + data.Length);
        Length = Math.Max(Length, offset + data.Length);
        Put(data, offset);
    }

    public void Grow(long length) => Length = Math.Max(Length, length);

    public void Truncate(long length)
    {
        if (length < Length)
        {
            long end = Math.Min(Length, (long)_chunks.Count * MemoryChunk.Bytes);
            if (length < end) RememberDurable(length, end);
            for (long offset = length; offset < end;)
            {
                int step = StepAt(offset, end - offset);
                ChunkAt(offset)?.Clear(PlaceOf(offset), step);
                offset += step;
            }
        }
        Length = length;
    }

    public void Sync()
    {
        foreach (MemoryChunk chunk in _dirty) chunk.Sync();
        _dirty.RemoveAll(static chunk => !chunk.IsDirty);
        _durableLength = Length;
    }

    /// <summary>
    /// Simulates a failed sync, after which no later sync writes the dirty sectors. See <see cref="MemoryChunk"/>.
    /// </summary>
    public void DropDirty()
    {
        foreach (MemoryChunk chunk in _dirty) chunk.DropDirty();
    }

    public void FlipBit(long bit)
    {
        if (bit / 8 >= Length) throw new ArgumentOutOfRangeException(nameof(bit), bit, "past the end of the file");
        Span<byte> one = stackalloc byte[1];
        Read(one, bit / 8);
        one[0] ^= (byte)(1 << (int)(bit % 8));
        Put(one, bit / 8);
    }

    /// <summary>Returns the file's content after a power cut. Each unsynced sector is kept, lost or torn.</summary>
    public MemoryFileContent Survivor(ref CrashDice dice)
    {
        MemoryFileContent survivor = new() { Length = Length, _durableLength = Length };
        CrashPattern pattern = dice.NextPattern();
        foreach (MemoryChunk? chunk in _chunks) survivor._chunks.Add(chunk?.Survivor(ref dice, pattern));
        if (_durableLength != Length && dice.KeptBytes(pattern, MemoryChunk.SectorBytes) < MemoryChunk.SectorBytes)
            survivor.Truncate(_durableLength);
        survivor.Sync();
        return survivor;
    }

    private MemoryChunk? ChunkAt(long offset)
    {
        int chunk = (int)(offset / MemoryChunk.Bytes);
        return chunk < _chunks.Count ? _chunks[chunk] : null;
    }

    private MemoryChunk Chunk(long offset)
    {
        int chunk = (int)(offset / MemoryChunk.Bytes);
        while (_chunks.Count <= chunk) _chunks.Add(null);
        return _chunks[chunk] ??= new MemoryChunk();
    }

    private static int PlaceOf(long offset) => (int)(offset % MemoryChunk.Bytes);

    /// <summary>
    /// Returns how many of the <paramref name="count"/> bytes at <paramref name="offset"/> lie in the same chunk as the
    /// first byte.
    /// </summary>
    private static int StepAt(long offset, long count) => (int)Math.Min(count, MemoryChunk.Bytes - PlaceOf(offset));

    private void Put(ReadOnlySpan<byte> data, long offset)
    {
        for (int done = 0; done < data.Length;)
        {
            int step = StepAt(offset + done, data.Length - done);
            Chunk(offset + done).Put(data.Slice(done, step), PlaceOf(offset + done));
            done += step;
        }
    }

    private void RememberDurable(long from, long to)
    {
        while (from < to)
        {
            int step = StepAt(from, to - from);
            MemoryChunk chunk = Chunk(from);
            if (!chunk.IsDirty) _dirty.Add(chunk);
            chunk.RememberDurable(PlaceOf(from), step);
            from += step;
        }
    }
}
