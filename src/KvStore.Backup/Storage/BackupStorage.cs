namespace KvStore.Backup.Storage;

/// <summary>Picks the storage for a place that a user names.</summary>
internal static class BackupStorage
{
    /// <summary>Touches nothing there yet.</summary>
    /// <exception cref="KvBackupException">It names no place, or a setting for it is missing or wrong.</exception>
    public static IBackupStorage At(string place, Func<string, string?> environment)
    {
        if (place.StartsWith(S3Settings.Scheme, StringComparison.Ordinal))
            return new S3Storage(new S3Bucket(S3Settings.Read(place, environment)), TimeProvider.System);
        if (place == "" || place.Contains("://", StringComparison.Ordinal))
            throw new KvBackupException(KvBackupError.InvalidArgument,
                $"'{place}' is no place for backups: give a directory or s3://BUCKET/FOLDER");
        return new DirectoryStorage(place);
    }
}
