namespace KvStore.Storage.FileSystem;

/// <summary>
/// The interface for all file access of a node. Paths use '/' and are absolute or relative to the node's working
/// directory. Every failure throws an <see cref="IOException"/> that names the path and the operation, or a
/// <see cref="DiskFullException"/> if the disk is full. No operation is retried.
/// </summary>
public interface IFileSystem
{
    IFile Open(string path, FileOpen mode);
    bool FileExists(string path);
    bool DirectoryExists(string path);
    /// <summary>Creates the directory and its missing parents and syncs the parents that it changed.</summary>
    void CreateDirectory(string path);
    /// <summary>Returns the names, not the paths, of a directory's entries in ordinal order.</summary>
    IReadOnlyList<string> List(string path);
    /// <summary>
    /// Unlinks the file at once. If the disk has enough free space, the file's space may be freed later.
    /// </summary>
    void DeleteFile(string path);
    /// <summary>Deletes a directory recursively.</summary>
    void DeleteDirectory(string path);
    /// <summary>
    /// Renames a file or directory, and replaces <paramref name="to"/> if it exists. The change is durable only after
    /// <see cref="SyncDirectory"/> of both parent directories. Windows cannot replace an open file, or rename a
    /// directory that contains one.
    /// </summary>
    void Rename(string from, string to);
    /// <summary>Makes creations, renames and deletions in the directory durable.</summary>
    void SyncDirectory(string path);
    /// <summary>Returns the free bytes of the file system that contains the path.</summary>
    long AvailableBytes(string path);
    /// <summary>
    /// Takes an exclusive lock, which is released when it is disposed or the process exits. Returns null if another
    /// process holds the lock.
    /// </summary>
    IDisposable? TryLock(string path);
}

/// <summary>
/// The mode of <see cref="IFileSystem.Open"/>. Like OpenExisting, <see cref="ReadOnly"/> fails if the file is missing.
/// </summary>
public enum FileOpen { OpenExisting, CreateNew, OpenOrCreate, ReadOnly }

/// <summary>
/// An open file. Offsets and lengths are in bytes. Reads may run concurrently with a write to another region.
/// </summary>
public interface IFile : IDisposable
{
    string Path { get; }
    long Length { get; }
    /// <summary>
    /// Whether the path now names another file, as it does when a copy has taken the place of the directory. It never
    /// throws, and is false if the path is missing or the file system cannot identify its files.
    /// </summary>
    bool IsReplaced => false;
    /// <summary>Reads until the buffer is full or the file ends; returns the bytes read.</summary>
    int ReadAt(Span<byte> buffer, long offset);
    /// <summary>
    /// Fills the buffer if that is possible without waiting for the disk. If it returns false, the caller must use
    /// <see cref="ReadAt"/>.
    /// </summary>
    bool TryReadWithoutWaiting(Span<byte> buffer, long offset) => false;
    /// <summary>
    /// Like <see cref="ReadAt"/>, but bypasses the page cache where the file system allows it, so that the data comes
    /// from the disk. No other thread may use this open file during the call.
    /// </summary>
    int ReadUncachedAt(Span<byte> buffer, long offset) => ReadAt(buffer, offset);
    void WriteAt(ReadOnlySpan<byte> data, long offset);
    /// <summary>
    /// Like <see cref="WriteAt"/>, for data that is seldom read back. It bypasses the page cache if the buffer, offset
    /// and length are aligned to 4 KiB and the file system supports direct I/O. The file must not have been renamed or
    /// deleted.
    /// </summary>
    void WriteDirectAt(ReadOnlySpan<byte> data, long offset) => WriteAt(data, offset);
    /// <summary>
    /// Starts to load a region into the page cache, without waiting. This is only a hint, and any failure is left to a
    /// later read.
    /// </summary>
    void ReadAhead(long offset, long length) { }
    /// <summary>
    /// Makes the content and the length durable (fdatasync). A failure is fatal for the process
    /// (docs/internals/guarantees.md).
    /// </summary>
    void Sync();
    /// <summary>Reserves disk space up to <paramref name="length"/> and grows the file to it.</summary>
    void Allocate(long length);
    /// <summary>
    /// Whether the file has preallocated, unwritten space. The first write to such space takes longer to sync than
    /// later writes.
    /// </summary>
    bool HasFreshSpace => false;
    /// <summary>
    /// Fills the next part of the unwritten space with zeros, which takes about a millisecond. Call it while the disk
    /// is idle.
    /// </summary>
    void PrepareFreshSpace() { }
    void Truncate(long length);
}

/// <summary>The file system has no free space.</summary>
public sealed class DiskFullException(string message) : IOException(message);
