using System.Collections.Concurrent;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Wraps the real file system. On request, it fails syncs of directories or of the record log, runs out of space, or
/// treats every read of the log as a page cache miss.
/// </summary>
internal sealed class FaultyFileSystem(IFileSystem inner) : IFileSystem
{
    public bool FailSyncs { get; set; }
    public bool FailLogSyncs { get; set; }
    /// <summary>Syncs of the record log block until this event is set.</summary>
    public ManualResetEventSlim LogSyncsMayEnd { get; } = new(true);
    /// <summary>Disk reads of the record log block until this event is set.</summary>
    public ManualResetEventSlim LogReadsMayEnd { get; } = new(true);
    /// <summary>The number of disk reads of the record log.</summary>
    public int LogReads;
    /// <summary>The bytes that were read from the record log, from the disk or from the page cache.</summary>
    public long LogBytesRead;
    /// <summary>The number of upcoming disk reads of the record log that fail.</summary>
    public int FailingLogReads;
    /// <summary>The free space to report, or null to report the free space of the real disk.</summary>
    public long? FreeBytes { get; set; }
    public bool NothingIsCached { get; set; }
    /// <summary>
    /// A path substring that selects the files whose reads and syncs this class intercepts. The default selects the
    /// record log.
    /// </summary>
    public string WatchedFiles { get; set; } = "/hlog.log.";
    /// <summary>Whether a thread pool thread has blocked on disk I/O of the record log.</summary>
    public volatile bool PoolThreadWaited;
    public Action? BeforeDirectorySync { get; set; }
    /// <summary>Runs before each rename, deletion and directory sync, and each write and sync of the log.</summary>
    public Action? BeforeChange { get; set; }
    /// <summary>Runs before each disk read of the record log.</summary>
    public Action? BeforeLogRead { get; set; }
    /// <summary>The files of the record log that are open, with their paths.</summary>
    public ConcurrentDictionary<IFile, string> OpenLogFiles { get; } = new();

    public IFile Open(string path, FileOpen mode)
    {
        var file = inner.Open(path, mode);
        if (!path.Contains(WatchedFiles, StringComparison.Ordinal)) return file;
        OpenLogFiles[file] = path;
        return new LogFile(file, this);
    }

    public bool FileExists(string path) => inner.FileExists(path);
    public bool DirectoryExists(string path) => inner.DirectoryExists(path);
    public void CreateDirectory(string path) => inner.CreateDirectory(path);
    public IReadOnlyList<string> List(string path) => inner.List(path);
    public void DeleteDirectory(string path) => inner.DeleteDirectory(path);
    public long AvailableBytes(string path) => FreeBytes ?? inner.AvailableBytes(path);
    public IDisposable? TryLock(string path) => inner.TryLock(path);

    public void DeleteFile(string path)
    {
        BeforeChange?.Invoke();
        inner.DeleteFile(path);
    }

    public void Rename(string from, string to)
    {
        BeforeChange?.Invoke();
        inner.Rename(from, to);
    }

    public void SyncDirectory(string path)
    {
        BeforeChange?.Invoke();
        BeforeDirectorySync?.Invoke();
        if (FailSyncs) throw new IOException($"fsync of '{path}' failed: injected");
        inner.SyncDirectory(path);
    }

    private sealed class LogFile(IFile inner, FaultyFileSystem faults) : IFile
    {
        public string Path => inner.Path;
        public long Length => inner.Length;
        public bool TryReadWithoutWaiting(Span<byte> buffer, long offset)
        {
            if (faults.NothingIsCached || !inner.TryReadWithoutWaiting(buffer, offset)) return false;
            Interlocked.Add(ref faults.LogBytesRead, buffer.Length);
            return true;
        }

        public void Allocate(long length) => inner.Allocate(length);
        public void Truncate(long length) => inner.Truncate(length);

        public void Dispose()
        {
            faults.OpenLogFiles.TryRemove(inner, out _);
            inner.Dispose();
        }

        public int ReadAt(Span<byte> buffer, long offset)
        {
            faults.PoolThreadWaited |= Thread.CurrentThread.IsThreadPoolThread;
            Interlocked.Increment(ref faults.LogReads);
            Interlocked.Add(ref faults.LogBytesRead, buffer.Length);
            faults.BeforeLogRead?.Invoke();
            faults.LogReadsMayEnd.Wait();
            if (Interlocked.Decrement(ref faults.FailingLogReads) >= 0)
                throw new IOException($"pread of '{Path}' failed: injected (errno 5)");
            return inner.ReadAt(buffer, offset);
        }

        public void WriteAt(ReadOnlySpan<byte> data, long offset)
        {
            faults.PoolThreadWaited |= Thread.CurrentThread.IsThreadPoolThread;
            faults.BeforeChange?.Invoke();
            inner.WriteAt(data, offset);
        }

        public void Sync()
        {
            faults.BeforeChange?.Invoke();
            faults.LogSyncsMayEnd.Wait();
            if (faults.FailLogSyncs) throw new IOException($"fdatasync of '{Path}' failed: injected");
            inner.Sync();
        }
    }
}
