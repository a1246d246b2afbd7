namespace KvStore.StateMachine.Users;

/// <summary>The administrative permissions. The numeric values are persisted.</summary>
[Flags]
internal enum AdminPermissions : uint
{
    None = 0, Cluster = 1, Users = 2, Backups = 4, Metrics = 8, All = Cluster | Users | Backups | Metrics,
}
