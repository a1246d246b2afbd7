namespace KvStore.Backup;

/// <summary>Identifies the cause of a <see cref="KvBackupException"/>.</summary>
public enum KvBackupError
{
    /// <summary>The operation was refused or failed for a reason that only the message describes.</summary>
    Failed,

    /// <summary>A location, an option or the encryption key is missing or wrong.</summary>
    InvalidArgument,

    /// <summary>The location, backup, keyspace or recovery point does not exist.</summary>
    NotFound,

    /// <summary>The object store rejected the credentials, or the restored users do not permit the restore.</summary>
    PermissionDenied,

    /// <summary>A backup file is missing or does not contain what was written.</summary>
    Corrupt,

    /// <summary>The backup was written by a newer release, in a format that this release cannot read.</summary>
    UnsupportedFormat,

    /// <summary>
    /// The restore has finished, but some keys conflict with a client's write or with an index, or the target has
    /// refused a unique index. The logger has received a warning for each of them. The restore need not be repeated.
    /// </summary>
    Conflict,

    /// <summary>
    /// A change feed cannot continue without skipping changes: the backup has a gap, the position has been pruned or
    /// belongs to another backup, the keyspace was dropped, or the cluster was replaced. The consumer must discard its
    /// copy and start again with the stored state.
    /// </summary>
    PositionLost,

    /// <summary>
    /// The restore has found none of the selected keys, for example because they were deleted before the backup.
    /// </summary>
    NothingRestored,
}
