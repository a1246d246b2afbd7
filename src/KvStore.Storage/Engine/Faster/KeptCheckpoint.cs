using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine.Faster;

/// <summary>
/// Keeps the manifest of a store's last checkpoint in memory, and its state and metadata open, so that they can be
/// restored if they are deleted or replaced. A start can rebuild the checkpoint's other files. Thread-safe.
/// </summary>
internal sealed class KeptCheckpoint(IFileSystem fileSystem, string directory) : IDisposable
{
    /// <summary>Guards the next three fields, and the writes of the manifest.</summary>
    private readonly Lock _lock = new();
    private FasterManifest? _manifest;
    private List<(string Path, IFile File)> _open = [];
    /// <summary>Set when a file is restored, because the directory may be a copy from before the checkpoint.</summary>
    private bool _isManifestSuspect;

    /// <summary>Keeps a checkpoint instead of the previous one.</summary>
    /// <param name="makeCurrent">Runs once the files are open. If it fails, the previous checkpoint is kept.</param>
    public void Keep(FasterManifest manifest, string metadataPath, Action? makeCurrent = null)
    {
        List<(string Path, IFile File)> unneeded = [];
        try
        {
            foreach (var path in (string[])[metadataPath, $"{directory}/{manifest.StateFile}"])
                unneeded.Add((path, fileSystem.Open(path, FileOpen.ReadOnly)));

            lock (_lock)
            {
                makeCurrent?.Invoke();
                (_manifest, _open, unneeded) = (manifest, unneeded, _open);
            }
        }
        finally
        {
            foreach (var (_, file) in unneeded) file.Dispose();
        }
    }

    /// <summary>Writes the deleted files again.</summary>
    /// <param name="restored">Receives the path of each one.</param>
    public void Restore(Action<string> restored)
    {
        lock (_lock)
        {
            for (var i = 0; i < _open.Count; i++)
            {
                var (path, deleted) = _open[i];
                if (fileSystem.FileExists(path) && !deleted.IsReplaced) continue;

                _isManifestSuspect = true;
                _open[i] = (path, Restore(path, deleted));
                deleted.Dispose();
                restored(path);
            }

            var manifestPath = $"{directory}/{FasterManifest.FileName}";
            var isMissing = !fileSystem.FileExists(manifestPath);
            if (_manifest is null || !(isMissing || _isManifestSuspect)) return;

            _manifest.Write(fileSystem, directory);
            _isManifestSuspect = false;
            if (isMissing) restored(manifestPath);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (var (_, file) in _open) file.Dispose();
            (_manifest, _open) = (null, []);
        }
    }

    private IFile Restore(string path, IFile deleted)
    {
        var (parent, incomplete) = (path[..path.LastIndexOf('/')], path + ".new");
        fileSystem.CreateDirectory(parent);
        DeletedFile.CopyTo(fileSystem, deleted, incomplete);

        fileSystem.Rename(incomplete, path);
        fileSystem.SyncDirectory(parent);
        return fileSystem.Open(path, FileOpen.ReadOnly);
    }
}
