using KvStore.Storage.Wal;

namespace KvStore.Storage.Engine;

/// <summary>
/// A file of a group's store is missing or corrupt. The message names the file and the remedy. Only this replica stops.
/// </summary>
public sealed class StoreCorruptException(string path, string what)
    : IOException(
        $"{path}: {what}. Do not delete the group's directory, because the node cannot start without it. The cluster "
        + "rebuilds the replica automatically; if it does not, start the node with an empty data directory and run "
        + $"{WalFormat.RepairCommand}")
{
    public string Path { get; } = path;
}
