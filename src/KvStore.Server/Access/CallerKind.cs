namespace KvStore.Server.Access;

/// <summary>How a caller authenticated. The numeric values are sent between nodes and must not change.</summary>
internal enum CallerKind
{
    Anonymous = 0,
    Certificate = 1,
    Token = 2,
    /// <summary>
    /// The holder of a node's private key, who controls a machine and therefore has every permission until the node is
    /// removed from the cluster.
    /// </summary>
    Node = 3,
    /// <summary>A caller who presented an expired or invalid token.</summary>
    BadToken = 4,
    /// <summary>A user of one etcd keyspace, who has no permission outside it.</summary>
    EtcdUser = 5,
    /// <summary>The holder of an identity provider's token, whose roles follow from the token's claims.</summary>
    External = 6,
}
