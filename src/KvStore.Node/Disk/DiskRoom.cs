using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Disk;

/// <summary>
/// Room for new stores, which are not begun where the disk would fill: that would end the node. On the background
/// worker.
/// </summary>
internal sealed class DiskRoom(IFileSystem fileSystem, NodeOptions options, WalWriter wal)
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    private readonly Queue<Action> _waiting = new();

    private long Available => fileSystem.AvailableBytes(options.DataDirectory);

    /// <summary>
    /// Whether such records leave the reserve untouched; headers and padding add about a quarter. If not, the log gives
    /// back what it can for the next attempt.
    /// </summary>
    public bool TryFit(long recordBytes)
    {
        if (Available - recordBytes * 5 / 4 >= options.DiskReserveBytes) return true;
        wal.WantRoom();
        return false;
    }

    /// <summary>An empty store may use half of the reserve, as the entries of other leaders do.</summary>
    public void WhenEmptyStoreFits(Action create)
    {
        _waiting.Enqueue(create);
        CreateWhatFits();
    }

    public MonotonicTime? Look(MonotonicTime now)
    {
        CreateWhatFits();
        return _waiting.Count == 0 ? null : now + LookInterval;
    }

    private void CreateWhatFits()
    {
        while (_waiting.Count > 0 && Available >= options.DiskReserveBytes / 2) _waiting.Dequeue()();
    }
}
