using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Disk;

/// <summary>
/// Checks the free disk space before a new store is created, because a full disk would stop the node. Runs on the
/// background worker.
/// </summary>
internal sealed class DiskSpaceGuard(IFileSystem fileSystem, NodeOptions options, WalWriter wal)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly Queue<Action> _waiting = new();

    private long Available => fileSystem.AvailableBytes(options.DataDirectory);

    /// <summary>
    /// Whether records of this total size fit on the disk without using the reserve. The check adds about a quarter for
    /// headers and padding. If the records do not fit, the WAL is asked to delete its spare files, so that the next
    /// attempt may succeed.
    /// </summary>
    public bool TryFit(long recordBytes)
    {
        if (Available - recordBytes * 5 / 4 >= options.DiskReserveBytes) return true;
        wal.WantRoom();
        return false;
    }

    /// <summary>
    /// Runs the action once there is space. Like replicated entries, an empty store may use half of the reserve.
    /// </summary>
    public void WhenEmptyStoreFits(Action create)
    {
        _waiting.Enqueue(create);
        CreateWhatFits();
    }

    public MonotonicTime? RetryWaiting(MonotonicTime now)
    {
        CreateWhatFits();
        return _waiting.Count == 0 ? null : now + PollInterval;
    }

    private void CreateWhatFits()
    {
        while (_waiting.Count > 0 && Available >= options.DiskReserveBytes / 2) _waiting.Dequeue()();
    }
}
