namespace KvStore.Server.Access;

/// <summary>What a node requires of its callers. <see cref="SecurityState.Mode"/> computes it.</summary>
internal enum SecurityMode
{
    /// <summary>Every call is allowed, and the node does not keep its user table current.</summary>
    Open,
    /// <summary>
    /// The cluster has no users, and the node accepts plain text. Only an etcd keyspace with authentication enabled is
    /// restricted, to its own users. Administration stays open, because nodes cannot prove their identity either.
    /// </summary>
    EtcdUsers,
    /// <summary>No API has users, and the node requires TLS, so every caller with a certificate is allowed.</summary>
    Certificates,
    /// <summary>
    /// The node requires TLS, and only etcd keyspaces have users. These can do what their roles permit. Everything else
    /// is reserved for nodes and for <see cref="EtcdAuthorizer.IsRoot"/>.
    /// </summary>
    EtcdRoot,
    /// <summary>The cluster has users, and each caller can do only what its roles permit.</summary>
    Users,
}
