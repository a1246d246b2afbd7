using KvStore.Storage.FileSystem;

namespace KvStore.Cli.Tests.Diagnostics;

/// <summary>
/// Stores real files, but a sync takes exactly the time that the test has chosen, however busy the machine's disk is.
/// </summary>
internal sealed class FaultyDisk : IFileSystem, IDisposable
{
    private readonly IFileSystem _disk = FileSystems.ForThisPlatform();
    private readonly TaskCompletionSource _repaired = new();
    private volatile int _syncMilliseconds, _freeBytes = 1 << 30;

    /// <summary><see cref="Timeout.Infinite"/> makes syncs hang until the disk is disposed.</summary>
    public int SyncMilliseconds { get => _syncMilliseconds; set => _syncMilliseconds = value; }

    public int FreeBytes { get => _freeBytes; set => _freeBytes = value; }

    public void Dispose() => _repaired.TrySetResult();

    public long AvailableBytes(string path) => FreeBytes;

    public IFile Open(string path, FileOpen mode) => new FaultyFile(_disk.Open(path, mode), this);

    public bool FileExists(string path) => _disk.FileExists(path);

    public bool DirectoryExists(string path) => _disk.DirectoryExists(path);

    public void CreateDirectory(string path) => _disk.CreateDirectory(path);

    public IReadOnlyList<string> List(string path) => _disk.List(path);

    public void DeleteFile(string path) => _disk.DeleteFile(path);

    public void DeleteDirectory(string path) => _disk.DeleteDirectory(path);

    public void Rename(string from, string to) => _disk.Rename(from, to);

    public void SyncDirectory(string path) => Sync();

    public IDisposable? TryLock(string path) => _disk.TryLock(path);

    private void Sync() => _repaired.Task.Wait(SyncMilliseconds);

    private sealed class FaultyFile(IFile file, FaultyDisk disk) : IFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public int ReadAt(Span<byte> buffer, long offset) => file.ReadAt(buffer, offset);

        public void WriteAt(ReadOnlySpan<byte> data, long offset) => file.WriteAt(data, offset);

        public void Sync() => disk.Sync();

        public void Allocate(long length) => file.Allocate(length);

        public void Truncate(long length) => file.Truncate(length);

        public void Dispose() => file.Dispose();
    }
}
