using KvStore.Storage.FileSystem;

namespace KvStore.Server.Tests.Etcd;

/// <summary>
/// Wraps the real file system. While <c>IsFull</c> is set, it reports one byte less free space than the test nodes'
/// disk reserve of 1 MiB.
/// </summary>
internal sealed class FillableDisk : IFileSystem
{
    private readonly IFileSystem _disk = FileSystems.ForThisPlatform();
    private volatile bool _isFull;

    public bool IsFull { get => _isFull; set => _isFull = value; }

    public long AvailableBytes(string path) => IsFull ? (1 << 20) - 1 : _disk.AvailableBytes(path);

    public IFile Open(string path, FileOpen mode) => _disk.Open(path, mode);

    public bool FileExists(string path) => _disk.FileExists(path);

    public bool DirectoryExists(string path) => _disk.DirectoryExists(path);

    public void CreateDirectory(string path) => _disk.CreateDirectory(path);

    public IReadOnlyList<string> List(string path) => _disk.List(path);

    public void DeleteFile(string path) => _disk.DeleteFile(path);

    public void DeleteDirectory(string path) => _disk.DeleteDirectory(path);

    public void Rename(string from, string to) => _disk.Rename(from, to);

    public void SyncDirectory(string path) => _disk.SyncDirectory(path);

    public IDisposable? TryLock(string path) => _disk.TryLock(path);
}
