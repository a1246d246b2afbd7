namespace KvStore.Server.Access;

/// <summary>What a node requires of its callers. <see cref="SecurityState.Mode"/> computes it.</summary>
internal enum SecurityMode
{
    /// <summary>Every call is allowed, and the node does not keep its user table current.</summary>
    Open,
    /// <summary>
    /// The cluster has no users, and the node accepts plain text. Only an etcd keyspace with authentication enabled is
    /// restricted, to its own users.
    /// </summary>
    EtcdUsers,
    /// <summary>Like <see cref="EtcdUsers"/>, but the node requires TLS, so callers need a certificate.</summary>
    Certificates,
    /// <summary>The cluster has users, and each caller can do only what its roles permit.</summary>
    Users,
}
