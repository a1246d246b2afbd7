using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Storage.Wal;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Disk;

/// <summary>
/// Notices that files of the WAL were deleted or replaced under the running node, and restores them. It runs on the WAL
/// writer, and once more when the workers have stopped.
/// </summary>
internal sealed partial class WalFileGuard(DeletedWalFiles files, DataDirectory directory, TimeSpan? interval,
    ILogger logger)
{
    private Finding _last;

    private enum Finding { Intact, NotExamined, NotRestored, DirectoryGone }

    /// <summary>The latest time at which <see cref="CheckIfDue"/> should be called again, or null if never.</summary>
    public MonotonicTime? NextCheck { get; private set; }

    /// <summary>
    /// Whether a copy that lacks synced batches has taken the directory's place. A start would read only that copy, so
    /// nothing may be acknowledged until a periodic check has brought it up to date.
    /// </summary>
    public bool IsCopyOutdated { get; private set; }

    /// <summary>
    /// Brings a copy that has taken the directory's place up to date, or sets <see cref="IsCopyOutdated"/>. Call it
    /// between the sync of a batch and its acknowledgement.
    /// </summary>
    public void CheckBeforeAcknowledging() => IsCopyOutdated = files.IsDirectoryReplaced && Check() != Finding.Intact;

    /// <exception cref="IOException">The node must stop, because its writes are no longer durable.</exception>
    public void CheckIfDue(MonotonicTime now)
    {
        if (interval is null || now < NextCheck) return;
        NextCheck = now + interval.Value;

        // One finding is not enough, because the path is also missing for a moment while a link takes its place.
        var finding = Check();
        if (finding == Finding.DirectoryGone && _last == Finding.DirectoryGone)
            throw new IOException($"the data directory {directory.Path} was deleted while the node was running, or "
                + "was moved away. If it was moved, put it back, because a copy lacks the newest writes. Otherwise "
                + "start the node with an empty data directory and run kvctl node replace, or restore a backup");

        _last = finding;
        if (finding == Finding.Intact) IsCopyOutdated = false;
    }

    public void CheckAtShutdown() => Check();

    /// <summary>After a failure the node keeps running, because the open files may be the only copy.</summary>
    private Finding Check()
    {
        IReadOnlyList<string> deleted;
        try
        {
            deleted = files.Find();
            if (deleted.Count == 0) return Finding.Intact;
            if (directory.IsGone) return Finding.DirectoryGone;

            if (files.IsDirectoryReplaced) directory.LockAgain();
        }
        catch (IOException failure)
        {
            if (_last != Finding.NotExamined) LogNotExamined(logger, failure.Message);
            return Finding.NotExamined;
        }

        var paths = string.Join(", ", deleted);
        if (files.Restore() is { } obstacle)
        {
            LogNotRestored(logger, paths, obstacle.Message);
            return Finding.NotRestored;
        }

        LogRestored(logger, paths);
        return Finding.Intact;
    }

    [LoggerMessage(3020, LogLevel.Error,
        "WAL: {Files} had been deleted or replaced while the node was running. The node has restored them, and no "
        + "data is lost. Stop a node before you change or move its data directory")]
    private static partial void LogRestored(ILogger logger, string files);

    [LoggerMessage(3021, LogLevel.Critical,
        "WAL: {Files} were deleted or replaced while the node was running, and cannot be restored: {Obstacle}. Remove "
        + "that cause, and do not stop the node before it has restored them")]
    private static partial void LogNotRestored(ILogger logger, string files, string obstacle);

    [LoggerMessage(3022, LogLevel.Error,
        "WAL: the node cannot check that its open files are still in the data directory: {Reason}. It keeps trying. "
        + "If the directory was replaced, give the node access to it before you stop the node")]
    private static partial void LogNotExamined(ILogger logger, string reason);
}
