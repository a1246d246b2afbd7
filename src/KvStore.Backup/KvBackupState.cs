namespace KvStore.Backup;

/// <summary>The state of a full backup.</summary>
public enum KvBackupState
{
    /// <summary>The backup is finished and its files are present. Only verification compares their checksums.</summary>
    Finished,

    /// <summary>The backup is being written or was interrupted. It cannot be restored.</summary>
    Unfinished,

    /// <summary>The manifest is corrupt, or a data file is missing or has the wrong length.</summary>
    Corrupt,

    /// <summary>A newer release wrote the backup in a format that this release cannot read.</summary>
    UnsupportedFormat,
}
