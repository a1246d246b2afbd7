using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>Reads a compressed log file. The first read loads the frame table, which takes 4 bytes per frame.</summary>
internal sealed class CompressedLogFile(IFile file, int number, LogFileSizes sizes) : LogFile(file, sizes.FrameBytes)
{
    /// <summary>The maximum number of frames that one system call reads, which bounds the size of its buffer.</summary>
    private const int FramesPerReadMax = 15;

    /// <summary>The file offset of each frame, followed by the length of the file.</summary>
    private volatile int[]? _offsets;

    public override bool TryRead(Span<byte> buffer, long at, ReadMode mode)
    {
        if ((_offsets ?? LoadTable(mode)) is not { } offsets) return false;
        // FASTER may read beyond the end of the file, because it guesses a record's length from another record.
        var contentBytes = (int)Math.Clamp(sizes.FileBytes - at, 0, buffer.Length);
        buffer[contentBytes..].Clear();
        buffer = buffer[..contentBytes];
        while (!buffer.IsEmpty)
        {
            var length = (int)Math.Min(buffer.Length, FramesPerReadMax * BlockBytes - at % BlockBytes);
            if (!TryReadFrames(offsets, buffer[..length], (int)at, mode)) return false;
            buffer = buffer[length..];
            at += length;
        }

        return true;
    }

    /// <summary>Returns null only if a non-blocking read would have to wait.</summary>
    /// <exception cref="CorruptFileException">The table is corrupt, or the file has the wrong length.</exception>
    public int[]? LoadTable(ReadMode mode)
    {
        var table = new byte[CompressedLogFormat.TableBytes(sizes)];
        if (!TryReadStored(table, 0, mode)) return null;
        var offsets = CompressedLogFormat.DecodeTable(table, number, sizes)
            ?? throw new CorruptFileException(File.Path, "the frame table is corrupt or has an unknown format");
        if (File.Length != offsets[^1])
            throw new CorruptFileException(File.Path, $"the file has {File.Length} bytes instead of {offsets[^1]}");
        return _offsets = offsets;
    }

    private bool TryReadFrames(int[] offsets, Span<byte> buffer, int at, ReadMode mode)
    {
        var (first, end) = (at / BlockBytes, (at + buffer.Length - 1) / BlockBytes + 1);
        var storedBytes = offsets[end] - offsets[first];
        var rented = BufferPool.Rent(storedBytes + BlockBytes);
        try
        {
            if (!TryReadStored(rented.AsSpan(0, storedBytes), offsets[first], mode)) return false;
            for (var (frame, skipped) = (first, at % BlockBytes); frame < end; frame++, skipped = 0)
            {
                var wanted = buffer[..Math.Min(buffer.Length, BlockBytes - skipped)];
                var content = wanted.Length == BlockBytes ? wanted : rented.AsSpan(storedBytes, BlockBytes);
                var stored = rented.AsSpan(offsets[frame] - offsets[first], offsets[frame + 1] - offsets[frame]);
                if (!CompressedLogFormat.TryDecodeFrame(stored, sizes.StartOf(number) + frame * BlockBytes, content))
                    throw new CorruptFileException(File.Path, $"at offset {offsets[frame]}, a frame is corrupt");
                if (wanted.Length < BlockBytes) content.Slice(skipped, wanted.Length).CopyTo(wanted);
                buffer = buffer[wanted.Length..];
            }

            return true;
        }
        finally
        {
            BufferPool.Return(rented);
        }
    }
}
