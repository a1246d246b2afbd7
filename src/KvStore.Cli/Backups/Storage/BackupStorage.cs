namespace KvStore.Cli.Backups.Storage;

/// <summary>Picks the storage for a place that a user names.</summary>
internal static class BackupStorage
{
    /// <summary>Touches nothing yet.</summary>
    public static IBackupStorage At(string place, CliConsole console) => new DirectoryStorage(place);
}
