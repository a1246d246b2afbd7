using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Encryption;

/// <summary>
/// Encrypts a file in place: every byte keeps its offset, and rewriting the same content stores the same bytes. A file
/// that ends within a block is stored 16 bytes longer, so that its last block is complete and its length is still known
/// (docs/internals/formats/encryption.md).
/// </summary>
internal sealed class EncryptedFile(IFile stored, string path, XtsCipher cipher, UInt128 firstTweak) : IFile
{
    private const int BlockBytes = XtsCipher.BlockBytes, DirectAlignment = 4096;
    /// <summary>The most that is copied at once. With its alignment and padding, it fits a pooled buffer.</summary>
    private const int PieceBytesMax = (4 << 20) - 2 * DirectAlignment;

    /// <summary>The length that was last seen. It saves a system call for each access below it.</summary>
    private long _knownLength;

    private enum WriteMode { Buffered, Direct }

    public string Path => path;

    public bool IsReplaced => stored.IsReplaced;

    public long Length =>
        stored.Length is var bytes && bytes % BlockBytes == 0 ? bytes : Math.Max(bytes - BlockBytes, 0);

    public bool HasFreshSpace => stored.HasFreshSpace;

    public int ReadAt(Span<byte> buffer, long offset) => Read(buffer, offset, ReadMode.Blocking);

    public bool TryReadWithoutWaiting(Span<byte> buffer, long offset) =>
        Read(buffer, offset, ReadMode.NonBlocking) == buffer.Length;

    public int ReadUncachedAt(Span<byte> buffer, long offset) => Read(buffer, offset, ReadMode.Uncached);

    public void WriteAt(ReadOnlySpan<byte> data, long offset) => Write(data, offset, WriteMode.Buffered);

    public void WriteDirectAt(ReadOnlySpan<byte> data, long offset) => Write(data, offset, WriteMode.Direct);

    public void ReadAhead(long offset, long length) => stored.ReadAhead(offset, length);

    public void Sync() => stored.Sync();

    public void PrepareFreshSpace() => stored.PrepareFreshSpace();

    public void Allocate(long length)
    {
        var before = Length;
        stored.Allocate(StoredLength(Math.Max(length, before)));
        TrimPadding(before, length);
    }

    public void Truncate(long length)
    {
        if (length % BlockBytes != 0 && length < Length)
        {
            // The removed bytes must read as zeros if the file grows again.
            WriteAt(new byte[RoundUp(length) - length], length);
            stored.Truncate(RoundUp(length));
        }

        stored.Truncate(StoredLength(length));
        Volatile.Write(ref _knownLength, length);
    }

    public void Dispose() => stored.Dispose();

    private static long RoundUp(long bytes) => (bytes + BlockBytes - 1) & -BlockBytes;

    private static long StoredLength(long length) => length % BlockBytes == 0 ? length : length + BlockBytes;

    /// <summary>Returns the exact length if the file ends before this offset, and otherwise a lower bound.</summary>
    private long LengthUpTo(long end)
    {
        var length = Volatile.Read(ref _knownLength);
        if (length < end) Volatile.Write(ref _knownLength, length = Length);
        return length;
    }

    /// <summary>Removes the extra bytes of a file that has grown to exactly the end of its last block.</summary>
    private void TrimPadding(long before, long after)
    {
        if (after > before && after == RoundUp(before)) stored.Truncate(after);
    }

    private int Read(Span<byte> buffer, long offset, ReadMode mode)
    {
        var wanted = (int)Math.Clamp(LengthUpTo(offset + buffer.Length) - offset, 0, buffer.Length);
        var done = 0;
        while (done < wanted)
        {
            var rest = buffer[done..wanted];
            var at = offset + done;
            var count = at % BlockBytes == 0 && rest.Length % BlockBytes == 0
                ? ReadBlocks(rest, at, mode) : ReadUnaligned(rest, at, mode);
            if (count == 0) break;
            done += count;
        }

        return done;
    }

    private int ReadBlocks(Span<byte> blocks, long offset, ReadMode mode)
    {
        var count = -BlockBytes & mode switch
        {
            ReadMode.NonBlocking => stored.TryReadWithoutWaiting(blocks, offset) ? blocks.Length : 0,
            ReadMode.Uncached => stored.ReadUncachedAt(blocks, offset),
            _ => stored.ReadAt(blocks, offset),
        };
        cipher.Decrypt(blocks[..count], firstTweak, offset);
        return count;
    }

    private int ReadUnaligned(Span<byte> buffer, long offset, ReadMode mode)
    {
        var lead = (int)(offset % BlockBytes);
        var length = (int)Math.Min(RoundUp((long)lead + buffer.Length), PieceBytesMax);
        var rented = BufferPool.Rent(length);
        try
        {
            var count = Math.Clamp(ReadBlocks(rented.AsSpan(0, length), offset - lead, mode) - lead, 0, buffer.Length);
            rented.AsSpan(lead, count).CopyTo(buffer);
            return count;
        }
        finally
        {
            BufferPool.Return(rented);
        }
    }

    private unsafe void Write(ReadOnlySpan<byte> data, long offset, WriteMode mode)
    {
        var rented = BufferPool.Rent(Math.Min(data.Length, PieceBytesMax) + DirectAlignment + 4 * BlockBytes);
        try
        {
            fixed (byte* start = rented)
            {
                var aligned = rented.AsSpan((int)(-(nint)start & (DirectAlignment - 1)));
                for (var done = 0; done < data.Length;)
                {
                    var count = Math.Min(data.Length - done, PieceBytesMax - (int)((offset + done) % BlockBytes));
                    WritePiece(data.Slice(done, count), offset + done, aligned, mode);
                    done += count;
                }
            }
        }
        finally
        {
            BufferPool.Return(rented);
        }
    }

    /// <summary>Writes the blocks that contain the data, and keeps the other bytes of the first and last one.</summary>
    private void WritePiece(ReadOnlySpan<byte> data, long offset, Span<byte> buffer, WriteMode mode)
    {
        var (start, end) = (offset & -BlockBytes, offset + data.Length);
        var length = LengthUpTo(end);
        var blocks = buffer[..(int)(RoundUp(end) - start)];
        if (start < offset) Load(blocks[..BlockBytes], start);
        if (end % BlockBytes != 0) Load(blocks[^BlockBytes..], end & -BlockBytes);
        data.CopyTo(blocks[(int)(offset - start)..]);
        cipher.Encrypt(blocks, firstTweak, start);
        var bytes = end > length ? buffer[..(int)(StoredLength(end) - start)] : blocks;
        bytes[blocks.Length..].Clear();
        if (mode == WriteMode.Direct) stored.WriteDirectAt(bytes, start);
        else stored.WriteAt(bytes, start);
        TrimPadding(length, end);
    }

    private void Load(Span<byte> block, long offset) => block[ReadAt(block, offset)..].Clear();
}
