namespace KvStore.Backup;

/// <summary>Options for a restore. The default restores the newest data and users into an empty cluster.</summary>
public sealed record KvRestoreOptions
{
    /// <summary>
    /// The recovery point, which is rounded down to a whole second. All writes that were acknowledged before that
    /// second are restored. It requires a continuous backup. The default, null, restores the newest data.
    /// </summary>
    public DateTimeOffset? RecoveryPoint { get; init; }

    /// <summary>
    /// Restores only the keys under a prefix, next to the existing data of a cluster. Users are not restored. The
    /// default, null, restores the whole cluster.
    /// </summary>
    public KvRestorePrefix? Prefix { get; init; }

    /// <summary>
    /// The <see cref="KvBackupInfo.Name"/> of the full backup to restore, together with the log that continues it. The
    /// default, null, selects the newest one, and refuses the restore if that is partial or corrupt, or if the location
    /// has backups of several clusters. The error lists the names.
    /// </summary>
    public string? Backup { get; init; }

    /// <summary>Selects whether the restore of a whole cluster includes users and roles.</summary>
    public KvRestoreUsers Users { get; init; }

    /// <summary>
    /// Leaves out the keys whose TTL or lease has elapsed by this machine's clock, assuming that no lease was renewed
    /// after the recovery point. The other keys keep their expiry times, except that the leases of a whole etcd
    /// keyspace restart. The default is true. With false, every key gets the TTL that it had left at the recovery
    /// point, so keys that have expired since then return. A resumed restore keeps the value with which it began.
    /// </summary>
    public bool SkipExpired { get; init; } = true;

    /// <summary>Receives a progress report after each file, in stored bytes.</summary>
    public IProgress<KvBackupProgress>? Progress { get; init; }
}
