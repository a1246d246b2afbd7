using KvStore.Storage.Wal;

namespace KvStore.Storage.Engine;

/// <summary>
/// A file of a group's store is missing or damaged; the message names it and the remedy. Only this replica stops.
/// </summary>
public sealed class StoreDamagedException(string path, string what)
    : IOException($"{path}: {what}; keep its directory, without which the node does not start. "
        + $"Repair: the cluster copies it anew; where it does not, {WalFormat.RepairCommand}")
{
    public string Path { get; } = path;
}
