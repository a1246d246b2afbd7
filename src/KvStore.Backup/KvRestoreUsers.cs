namespace KvStore.Backup;

/// <summary>Selects whether a restore includes users and roles. The cluster's users require TLS.</summary>
public enum KvRestoreUsers
{
    /// <summary>Restores the keys, and then the users if the backup has any.</summary>
    With,

    /// <summary>Restores only the keys.</summary>
    Without,

    /// <summary>Restores only the users, for example after a restore that failed at that step.</summary>
    Only,
}
