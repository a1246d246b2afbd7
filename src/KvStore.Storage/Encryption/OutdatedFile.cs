using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Encryption;

/// <summary>
/// A file that does not have the current key. It stays in use, with its own key, until it is deleted or replaced. It
/// tracks its open handles and the writes through them, so that it can be replaced while it is open. Thread-safe.
/// </summary>
internal sealed class OutdatedFile(StoredFiles files, string name, DataKey key, long length)
{
    private readonly List<SwitchableFile> _handles = [];
    private long _length = length;
    private volatile bool _isGone;
    /// <summary>Set if it is unknown which of two copies would survive a crash. Neither may be used then.</summary>
    private volatile Exception? _failure;

    public string Name => name;
    public DataKey Key => key;
    public long Length => Volatile.Read(ref _length);

    /// <summary>Whether the file was deleted or replaced.</summary>
    public bool IsGone => _isGone;

    /// <summary>Held during each write and during the replacement. Reads and syncs do not take it.</summary>
    public Lock Writing { get; } = new();

    /// <summary>The copy that is being made, if any. Guarded by <see cref="Writing"/>.</summary>
    public FileRewrite? Rewrite { get; set; }

    /// <summary>Returns null if the file is gone.</summary>
    public IFile? TryOpen(FileOpen mode)
    {
        lock (Writing)
        {
            ThrowIfFailed();
            if (_isGone) return null;
            _handles.Add(new SwitchableFile(this, files.Open(name, key, mode), mode));
            return _handles[^1];
        }
    }

    public void Closed(SwitchableFile handle) => _handles.Remove(handle);

    /// <summary>Records that the bytes [from, to) may have changed. The caller holds <see cref="Writing"/>.</summary>
    public void Changed(long from, long to, long length)
    {
        Volatile.Write(ref _length, length);
        Rewrite?.Invalidate(from, to);
    }

    public void ThrowIfFailed()
    {
        if (_failure is { } failure) throw new ReplacementFailedException(files.PathOf(name), failure);
    }

    /// <summary>Stops a running rewrite, and deletes its copy.</summary>
    public void CancelRewrite()
    {
        lock (Writing)
        {
            ThrowIfFailed();
            if (Rewrite is null) return;
            Rewrite = null;
            if (files.Disk.FileExists(files.CopyPathOf(name))) files.Disk.DeleteFile(files.CopyPathOf(name));
        }
    }

    public void MarkGone() => _isGone = true;

    /// <summary>Replaces the file with a synced file that has the current key, durably.</summary>
    /// <param name="source">The stored path of the replacement.</param>
    /// <param name="current">The current key.</param>
    public void Replace(string source, DataKey current)
    {
        lock (Writing)
        {
            ThrowIfFailed();
            var isRenamed = false;
            try
            {
                files.Disk.Rename(source, files.PathOf(name, current));
                isRenamed = true;
                files.Disk.SyncDirectory(files.ParentOf(name));
                // After an ordinary rename, open handles keep the replaced content. Only a rewrite moves them.
                if (Rewrite is not null)
                    foreach (var handle in _handles) handle.SwitchTo(files.Open(name, current, handle.ReopenMode));
                if (files.Disk.FileExists(files.PathOf(name, key))) files.Disk.DeleteFile(files.PathOf(name, key));
                // Otherwise the old content could reappear in a crash after the new file has been deleted.
                files.Disk.SyncDirectory(files.ParentOf(name));
                (Rewrite, _isGone) = (null, true);
            }
            // A rename that reports an I/O error may still take effect, and the copy would then hide later writes.
            catch (IOException failure) when (isRenamed || failure is not DiskFullException)
            {
                _failure = failure;
                ThrowIfFailed();
            }
        }
    }
}
