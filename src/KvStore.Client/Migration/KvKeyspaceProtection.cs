using System.ComponentModel;

namespace KvStore.Client.Migration;

/// <summary>What a client needs to read a keyspace. A greater value protects more.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum KvKeyspaceProtection
{
    /// <summary>Every client that reaches a node can read the keyspace.</summary>
    None = 0,

    /// <summary>Every client with a certificate of the cluster's CA can read the keyspace.</summary>
    Certificates = 1,

    /// <summary>Only users of the cluster or of the keyspace can read it, as far as their roles permit.</summary>
    Users = 2,
}
