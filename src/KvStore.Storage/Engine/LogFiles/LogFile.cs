using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>An open file of a record log. Offsets refer to the uncompressed content. Thread-safe.</summary>
internal abstract class LogFile(IFile file, int blockBytes) : IDisposable
{
    private static long _lastContentId;

    private long _contentId = Interlocked.Increment(ref _lastContentId);

    /// <summary>The smallest amount that can be read efficiently.</summary>
    public int BlockBytes => blockBytes;

    /// <summary>
    /// Identifies the file's current content in the <see cref="LogBlockCache"/>. It is never 0, and each write changes
    /// it.
    /// </summary>
    public long ContentId => Volatile.Read(ref _contentId);

    protected IFile File => file;

    /// <summary>Fills the buffer. Returns false only if a non-blocking read would have to wait.</summary>
    /// <exception cref="CorruptFileException">The file is corrupt.</exception>
    public abstract bool TryRead(Span<byte> buffer, long at, ReadMode mode);

    public void Dispose() => file.Dispose();

    protected void InvalidateCachedBlocks() =>
        Volatile.Write(ref _contentId, Interlocked.Increment(ref _lastContentId));

    /// <summary>
    /// Reads the bytes as they are stored. A blocking read returns zeros beyond the end of the file, because FASTER
    /// asks for whole pages.
    /// </summary>
    protected bool TryReadStored(Span<byte> buffer, long at, ReadMode mode)
    {
        if (mode == ReadMode.NonBlocking) return file.TryReadWithoutWaiting(buffer, at);
        if (mode == ReadMode.Uncached) UncachedReads.Fill(file, buffer, at);
        else buffer[file.ReadAt(buffer, at)..].Clear();
        return true;
    }
}
