using KvStore.Storage.FileSystem;

namespace KvStore.Simulation.MemoryStorage;

/// <summary>An open file of a <see cref="MemoryFileSystem"/>. It can no longer be used after a crash.</summary>
internal sealed class MemoryFile(MemoryFileSystem fileSystem, string path, MemoryFileContent content, long incarnation,
    FileOpen mode) : IFile
{
    private bool _closed;
    /// <summary>Whether <c>Allocate</c> has been called since the last <c>PrepareFreshSpace</c>.</summary>
    private bool _isFresh;

    public string Path => path;
    public MemoryFileContent Content => content;
    public long Incarnation => incarnation;
    public long Length => Opened().LengthOf(this);
    public bool IsReplaced => fileSystem.FindFile(path) is { } named && named != content;

    public int ReadAt(Span<byte> buffer, long offset) => Opened().Read(this, buffer, offset);
    public void WriteAt(ReadOnlySpan<byte> data, long offset) => Writable().Write(this, data, offset);
    public void Sync() => Opened().Sync(this);
    public bool HasFreshSpace => _isFresh;

    public void Allocate(long length)
    {
        Writable().Allocate(this, length);
        _isFresh = true;
    }

    /// <summary>
    /// Prepares newly allocated space. A real file writes zeros and syncs them. This method simulates only the sync,
    /// which takes time and can fail.
    /// </summary>
    public void PrepareFreshSpace()
    {
        Sync();
        _isFresh = false;
    }

    public void Truncate(long length) => Writable().Truncate(this, length);
    public void Dispose() => _closed = true;

    private MemoryFileSystem Opened()
    {
        ObjectDisposedException.ThrowIf(_closed, this);
        return fileSystem;
    }

    private MemoryFileSystem Writable() =>
        mode == FileOpen.ReadOnly ? throw new IOException($"'{path}' was opened for reading only") : Opened();
}
