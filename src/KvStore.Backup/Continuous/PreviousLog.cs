using KvStore.Backup.Files;

namespace KvStore.Backup.Continuous;

/// <summary>The log that a new one continues in part. The type is persisted, so fields may only be added.</summary>
/// <param name="Folder">The folder of the previous log, within the folder of all logs.</param>
/// <param name="Last">The number of its last segment.</param>
/// <param name="Keyspaces">The keyspaces of which no write is missing between the two logs.</param>
internal sealed record PreviousLog(string Folder, long Last, List<string> Keyspaces)
{
    public bool IsWellFormed() =>
        BackupFolder.TimeOf(Folder) is not null && Last > 0 && Keyspaces.TrueForAll(name => name is not null);
}
