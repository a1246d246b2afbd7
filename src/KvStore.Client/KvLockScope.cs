namespace KvStore.Client;

/// <summary>Selects which clients share a lock or an election of one name, including those of recipes.</summary>
public enum KvLockScope
{
    /// <summary>
    /// All clients of the cluster share a lock of the same name, regardless of their keyspace, as in releases up to
    /// 0.4.0.
    /// </summary>
    Cluster,

    /// <summary>
    /// Only clients with the same default keyspace share a lock. In any keyspace but <c>default</c>, the lock's full
    /// name ends with <c>@KEYSPACE</c>, so the lock does not exclude a client with the scope <see cref="Cluster"/>.
    /// </summary>
    Keyspace,
}
