namespace KvStore.Client.Users;

/// <summary>Administrative permissions.</summary>
[Flags]
public enum KvAdmin
{
    /// <summary>No administrative permission.</summary>
    None = 0,
    /// <summary>Allows managing nodes, replicas, leadership, upgrades and the leases of all users.</summary>
    Cluster = 1,
    /// <summary>
    /// Allows managing users and roles. A user with this permission can obtain every other permission.
    /// </summary>
    Users = 2,
    /// <summary>
    /// Allows creating backups, which includes reading all keys and all users with their password hashes.
    /// </summary>
    Backups = 4,
    /// <summary>
    /// Allows reading metrics and node status. Every other administrative permission includes this one.
    /// </summary>
    Metrics = 8,
}
