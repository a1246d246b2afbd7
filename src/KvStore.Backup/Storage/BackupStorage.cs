namespace KvStore.Backup.Storage;

/// <summary>Selects the storage for a backup location.</summary>
internal static class BackupStorage
{
    /// <summary>Opens a location that <see cref="BackupLocation.Validate"/> accepts, without accessing it.</summary>
    /// <exception cref="KvBackupException">An S3 setting is missing or invalid.</exception>
    public static IBackupStorage At(string location, Func<string, string?> environment, Action<string> warn) =>
        location.StartsWith(S3Settings.Scheme, StringComparison.Ordinal)
            ? new S3Storage(new S3Bucket(S3Settings.Read(location, environment)), Ambient.Time, warn)
            : new DirectoryStorage(location);
}
