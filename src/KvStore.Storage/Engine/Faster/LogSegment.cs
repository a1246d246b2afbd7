using System.Collections;
using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine.Faster;

/// <summary>
/// One file of a record log. Writes bypass the page cache, because new records are still in memory and most are never
/// read from the file. The first read of a block can load the whole block into the page cache, which then serves the
/// records that were evicted from memory (docs/internals/decisions/files.md).
/// </summary>
internal sealed class LogSegment(IFile file) : IDisposable
{
    private const int BlockBytes = 128 << 10;

    /// <summary>
    /// One bit per block, set if the block was written and has not been read since. The array is also the lock that
    /// guards it.
    /// </summary>
    private readonly BitArray _unread = new(0);

    /// <summary>Writes the data at the given pace, and syncs the file.</summary>
    public void Write(ReadOnlySpan<byte> data, long at, PageWriteThrottle pace)
    {
        lock (file)
        {
            for (var done = 0; done < data.Length; done += BlockBytes)
            {
                var block = data.Slice(done, Math.Min(BlockBytes, data.Length - done));
                pace.WaitForTurn(block.Length);
                file.WriteDirectAt(block, at + done);
            }

            file.Sync();
        }

        lock (_unread)
        {
            var last = BlockOf(at + data.Length - 1);
            if (_unread.Length <= last) _unread.Length = last + 1;
            for (var block = BlockOf(at); block <= last; block++) _unread[block] = true;
        }
    }

    /// <summary>Starts to load the blocks of a span into the page cache, unless they have been read before.</summary>
    public void CacheBlocks(long at, int length)
    {
        for (var block = BlockOf(at); block <= BlockOf(at + length - 1); block++)
            if (TakeUnread(block)) file.ReadAhead((long)block * BlockBytes, BlockBytes);
    }

    public int Read(Span<byte> buffer, long at) => file.ReadAt(buffer, at);

    /// <inheritdoc cref="IFile.TryReadWithoutWaiting"/>
    public bool TryReadWithoutWaiting(Span<byte> buffer, long at) => file.TryReadWithoutWaiting(buffer, at);

    public void Dispose() => file.Dispose();

    private static int BlockOf(long at) => (int)(at / BlockBytes);

    private bool TakeUnread(int block)
    {
        lock (_unread)
        {
            if (block >= _unread.Length || !_unread[block]) return false;
            _unread[block] = false;
            return true;
        }
    }
}
