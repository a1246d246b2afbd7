namespace KvStore.Client.Users;

/// <summary>What may be administered.</summary>
[Flags]
public enum KvAdmin
{
    /// <summary>Nothing.</summary>
    None = 0,
    /// <summary>Nodes, replicas, leadership, upgrades, and everybody's leases.</summary>
    Cluster = 1,
    /// <summary>Users and roles: who has it can get every other right.</summary>
    Users = 2,
    /// <summary>Making backups: reading all keys, and the users with the hashes of their passwords.</summary>
    Backups = 4,
    /// <summary>Metrics and the status of nodes. Each of the others includes it.</summary>
    Metrics = 8,
}
