namespace KvStore.Server.Access;

/// <summary>The callers who may make a call.</summary>
internal enum Scope
{
    /// <summary>No rule covers the call, so it is always denied.</summary>
    Denied,
    Anybody,
    User,
    /// <summary>A user with a permission on at least one key.</summary>
    Keys,
    /// <summary>A user with any admin permission.</summary>
    Metrics,
    Cluster,
    Users,
    Backups,
}
