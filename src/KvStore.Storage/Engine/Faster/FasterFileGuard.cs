using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Engine.Faster;

/// <summary>
/// Restores the files of an open store that were deleted or replaced from outside (docs/internals/formats/engine.md).
/// No read or write of such a file fails, but its content would be lost when the store closes. Thread-safe.
/// </summary>
internal sealed class FasterFileGuard(LogFileSet files, KeptCheckpoint checkpoint, FasterOptions options,
    ILogger logger) : IDisposable
{
    private readonly IFileSystem _fileSystem = files.FileSystem;
    /// <summary>Held while files are checked or restored. It guards the next three fields.</summary>
    private readonly Lock _lock = new();
    private IDisposable? _timer;
    private string? _loggedObstacle;
    private bool _isDisposed;
    private volatile bool _isCurrent;
    /// <summary>1 from the tick of the timer until its check has ended.</summary>
    private int _isCheckQueued;

    /// <inheritdoc cref="FasterOptions.IsDirectoryGone"/>
    private bool IsWiped => options.IsDirectoryGone();

    /// <summary>Opens the log files, and starts the periodic check.</summary>
    public void Start()
    {
        files.KeepAllOpen(options.KeptOpen, reason => StoreLogMessages.NotKeptOpen(logger, reason));
        if (options.FileCheckInterval is not { } interval) return;

#pragma warning disable RS0030 // FASTER never runs in a simulation.
        lock (_lock) _timer ??= TimeProvider.System.CreateTimer(_ => QueueCheck(), null, interval, interval);
#pragma warning restore RS0030
    }

    /// <inheritdoc cref="IRecordStore.NoteCurrent"/>
    public void NoteCurrent() => _isCurrent = true;

    /// <summary>Creates the store's directory again if it was deleted. It never waits for a restoration.</summary>
    /// <returns>Whether the directory exists.</returns>
    public bool TryEnsureDirectory()
    {
        if (_fileSystem.DirectoryExists(files.Directory)) return true;
        if (IsWiped) return false;

        _fileSystem.CreateDirectory(files.Directory);
        return true;
    }

    /// <summary>Restores the deleted files, which can take as long as copying the log.</summary>
    /// <returns>Null, or the reason why a file was not restored. The file then stays open.</returns>
    public IOException? Check()
    {
        lock (_lock)
        {
            try
            {
                if (!_isDisposed && !IsWiped) RestoreAll();
                _loggedObstacle = null;
                return null;
            }
            catch (IOException obstacle)
            {
                if (obstacle.Message != _loggedObstacle)
                    StoreLogMessages.NotRestored(logger, files.Directory, obstacle.Message);
                _loggedObstacle = obstacle.Message;
                return obstacle;
            }
        }
    }

    /// <summary>Checks the files after a checkpoint, so that the Raft log stays as long as any is missing.</summary>
    /// <returns>Null, or a failure after which the store remains usable.</returns>
    public IOException? CheckAfterCheckpoint() => Check() is { } obstacle ? AsCheckpointFailure(obstacle) : null;

    /// <summary>Restores the log files from this address on. The commit replaces or deletes all other files.</summary>
    /// <returns>Null, or a failure after which the store remains usable.</returns>
    public IOException? CheckBeforeCommit(long begin)
    {
        try
        {
            if (IsWiped) return null;

            TryEnsureDirectory();
            foreach (var number in files.FindDeleted().Where(number => number >= files.Sizes.FileOf(begin)))
                lock (_lock) RestoreLogFile(number);
            return null;
        }
        catch (IOException obstacle)
        {
            return AsCheckpointFailure(obstacle);
        }
    }

    /// <summary>
    /// Whether a failed commit should be repeated, because the store's directory or an open log file was deleted. If
    /// the node's directory is missing, this waits for it, because a link may be taking its place.
    /// </summary>
    public bool MayCommitAgain() => IsWiped
        ? SpinWait.SpinUntil(() => !IsWiped, options.FileCheckInterval ?? TimeSpan.Zero)
        : !_fileSystem.DirectoryExists(files.Directory) || files.FindDeleted().Count > 0;

    /// <summary>Makes <see cref="Check"/> wait until the result is disposed, so that no log file is reopened.</summary>
    public Lock.Scope Pause() => _lock.EnterScope();

    /// <summary>Checks the files for the last time.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _timer?.Dispose();
            Check();
            _isDisposed = true;
        }
    }

    private static IOException AsCheckpointFailure(IOException obstacle) => obstacle is DiskFullException ? obstacle
        : new RecordCorruptException($"a deleted file cannot be restored: {obstacle.Message}", obstacle)
        {
            IsConfined = true,
        };

    private void QueueCheck()
    {
        if (Interlocked.Exchange(ref _isCheckQueued, 1) == 0) FileCheckThread.Queue(CheckUnlessPaused);
    }

    private void CheckUnlessPaused()
    {
        if (_lock.TryEnter())
        {
            Check();
            _lock.Exit();
        }

        Volatile.Write(ref _isCheckQueued, 0);
    }

    private void RestoreAll()
    {
        _fileSystem.CreateDirectory(files.Directory);
        if (_isCurrent && CurrentStoreFile.RestoreIfDeleted(_fileSystem, files.Directory) is { } current)
            Restored(current);
        checkpoint.Restore(Restored);

        foreach (var number in files.FindDeleted()) RestoreLogFile(number);
    }

    private void RestoreLogFile(int number)
    {
        if (files.Restore(number, options.ReserveBytes)) Restored(files.PathOf(number));
    }

    private void Restored(string path) => StoreLogMessages.Restored(logger, path);
}
