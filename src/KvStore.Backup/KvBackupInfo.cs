namespace KvStore.Backup;

/// <summary>
/// Describes a full backup. If its manifest is unreadable, only the name, the path and the state are known.
/// </summary>
public sealed record KvBackupInfo
{
    /// <summary>The name of the backup's folder.</summary>
    public required string Name { get; init; }

    /// <summary>The backup's folder. A <see cref="KvBackupStore"/> on this path sees only this backup.</summary>
    public required string Path { get; init; }

    /// <summary>Whether the backup can be restored.</summary>
    public required KvBackupState State { get; init; }

    /// <summary>The id of the source cluster.</summary>
    public string? ClusterId { get; init; }

    /// <summary>When the backup started.</summary>
    public DateTimeOffset? Started { get; init; }

    /// <summary>When the backup finished, or null if it is unfinished.</summary>
    public DateTimeOffset? Finished { get; init; }

    /// <summary>Whether a restore needs an encryption key.</summary>
    public bool IsEncrypted { get; init; }

    /// <summary>The keyspaces that the backup covers.</summary>
    public IReadOnlyList<string> Keyspaces { get; init; } = [];

    /// <summary>
    /// The keyspaces that a partial backup lacks because they were unavailable. It is empty for any other backup.
    /// </summary>
    public IReadOnlyList<string> MissingKeyspaces { get; init; } = [];

    /// <summary>The number of keys.</summary>
    public long Keys { get; init; }

    /// <summary>The stored size of the data files in bytes.</summary>
    public long Bytes { get; init; }

    /// <summary>The snapshot of each range.</summary>
    public IReadOnlyList<KvBackupRangeInfo> Ranges { get; init; } = [];
}
