namespace KvStore.Client;

/// <summary>Selects which clients share a lock or an election of one name, including those of recipes.</summary>
public enum KvLockScope
{
    /// <summary>All clients of the cluster share it, whatever their keyspace is, as in releases up to 0.4.0.</summary>
    Cluster,

    /// <summary>
    /// The clients with the same default keyspace share it. In any keyspace but <c>default</c>, the lock's full name
    /// ends with <c>@KEYSPACE</c>, so it does not exclude a client with the scope <see cref="Cluster"/>.
    /// </summary>
    Keyspace,
}
