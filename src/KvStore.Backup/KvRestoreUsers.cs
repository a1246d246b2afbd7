namespace KvStore.Backup;

/// <summary>Selects whether a restore includes users and roles. The cluster's users require TLS.</summary>
public enum KvRestoreUsers
{
    /// <summary>Restores the backup's users, and then the keys. The caller must remain an administrator.</summary>
    With,

    /// <summary>Restores only the keys.</summary>
    Without,

    /// <summary>Restores only the users, for example after a restore without them.</summary>
    Only,
}
