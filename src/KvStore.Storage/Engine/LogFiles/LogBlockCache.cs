namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// A direct-mapped cache of the log blocks that a node has read most recently. A block is a sector of a plain file or
/// a decompressed frame. With it, reading records in log order reads and decompresses each block only once. It grows
/// to 4 MiB on demand. Thread-safe.
/// </summary>
internal sealed class LogBlockCache
{
    private const int Slots = 256;
    /// <summary>The distance between the first slots of different files, so that they do not collide.</summary>
    private const int FileStride = 97;

    private readonly Slot[] _slots = [.. Enumerable.Range(0, Slots).Select(static _ => new Slot())];

    /// <summary>
    /// Like <see cref="LogFile.TryRead"/>. Only the first and the last block are cached, because the blocks between
    /// them contain no other record.
    /// </summary>
    public bool TryRead(LogFile file, Span<byte> buffer, long at, ReadMode mode)
    {
        var firstEnd = (int)Math.Min(buffer.Length, file.BlockBytes - at % file.BlockBytes);
        if (!TryCopy(file, buffer[..firstEnd], at, mode)) return false;
        if (firstEnd == buffer.Length) return true;
        var lastStart = firstEnd + (buffer.Length - firstEnd - 1) / file.BlockBytes * file.BlockBytes;
        return (lastStart == firstEnd || file.TryRead(buffer[firstEnd..lastStart], at + firstEnd, mode))
            && TryCopy(file, buffer[lastStart..], at + lastStart, mode);
    }

    /// <summary>
    /// Copies a part of one block. The slot stays locked while the block is loaded, so that concurrent readers of the
    /// same block do not load it too.
    /// </summary>
    private bool TryCopy(LogFile file, Span<byte> part, long at, ReadMode mode)
    {
        var key = (file.ContentId, Block: at / file.BlockBytes);
        var slot = _slots[(key.ContentId * FileStride + key.Block) % Slots];
        if (!slot.Lock.TryEnter(mode == ReadMode.NonBlocking ? 0 : Timeout.Infinite)) return false;
        try
        {
            if (slot.Key != key)
            {
                slot.Key = default;
                if (slot.Bytes.Length < file.BlockBytes) slot.Bytes = new byte[file.BlockBytes];
                if (!file.TryRead(slot.Bytes.AsSpan(0, file.BlockBytes), key.Block * file.BlockBytes, mode))
                    return false;
                slot.Key = key;
            }

            slot.Bytes.AsSpan((int)(at % file.BlockBytes), part.Length).CopyTo(part);
            return true;
        }
        finally
        {
            slot.Lock.Exit();
        }
    }

    private sealed class Slot
    {
        public Lock Lock { get; } = new();
        public (long ContentId, long Block) Key { get; set; }
        public byte[] Bytes { get; set; } = [];
    }
}
