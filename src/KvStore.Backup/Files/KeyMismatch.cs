namespace KvStore.Backup.Files;

/// <summary>What the reader of a manifest does if the user's key is not that of the backup.</summary>
internal enum KeyMismatch
{
    Fail,

    /// <summary>Returns the redacted manifest, because a location may have backups with different keys.</summary>
    ReadRedacted,
}
