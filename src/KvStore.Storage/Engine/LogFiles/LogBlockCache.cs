namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// A direct-mapped cache of the log blocks that a node has read most recently. Of a compressed block, it holds one
/// frame. With it, reading records in log order reads and decompresses each frame only once. It takes at most
/// 4 MiB. Thread-safe.
/// </summary>
internal sealed class LogBlockCache
{
    private const int Slots = 256;
    /// <summary>The distance between the first slots of different files, so that they do not collide.</summary>
    private const int FileStride = 97;

    private readonly Slot[] _slots = [.. Enumerable.Range(0, Slots).Select(static _ => new Slot())];

    /// <summary>
    /// Like <see cref="LogFile.TryRead"/>. Whole blocks are not cached, because they contain no other record.
    /// </summary>
    public bool TryRead(LogFile file, Span<byte> buffer, long at, ReadMode mode)
    {
        while (!buffer.IsEmpty)
        {
            var length = at % file.BlockBytes == 0 ? buffer.Length - buffer.Length % file.BlockBytes : 0;
            if (length == 0) length = CopyFromFrame(file, buffer, at, mode);
            else if (!file.TryRead(buffer[..length], at, mode)) return false;
            if (length == 0) return false;
            buffer = buffer[length..];
            at += length;
        }

        return true;
    }

    /// <summary>
    /// Copies up to the end of one frame. The slot stays locked while the frame is loaded, so that concurrent readers
    /// of the same frame do not load it too.
    /// </summary>
    /// <returns>The number of bytes, which is 0 if a non-blocking read would have to wait.</returns>
    private int CopyFromFrame(LogFile file, Span<byte> buffer, long at, ReadMode mode)
    {
        var key = (file.ContentId, Block: at / file.BlockBytes);
        var (slot, start) = (_slots[(key.ContentId * FileStride + key.Block) % Slots], (int)(at % file.BlockBytes));
        if (!slot.Lock.TryEnter(mode == ReadMode.NonBlocking ? 0 : Timeout.Infinite)) return 0;
        try
        {
            if (slot.Key != key || start < slot.Frame.Start || start >= slot.Frame.End)
            {
                slot.Key = default;
                if (file.ReadFrame(ref slot.Bytes, at, mode) is not { } frame) return 0;
                (slot.Key, slot.Frame) = (key, frame);
            }

            var length = Math.Min(buffer.Length, slot.Frame.End - start);
            slot.Bytes.AsSpan(start - slot.Frame.Start, length).CopyTo(buffer);
            return length;
        }
        finally
        {
            slot.Lock.Exit();
        }
    }

    private sealed class Slot
    {
        public byte[] Bytes = [];

        public Lock Lock { get; } = new();
        public (long ContentId, long Block) Key { get; set; }
        /// <summary>The part of the block that <see cref="Bytes"/> holds.</summary>
        public (int Start, int End) Frame { get; set; }
    }
}
