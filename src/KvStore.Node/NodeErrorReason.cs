namespace KvStore.Node;

/// <summary>Distinguishes causes that share an error code. The numbers are those of kvstore.v1 ErrorReason.</summary>
public enum NodeErrorReason
{
    /// <summary>The error comes from a node of release 0.3.0 or earlier, which reports no reasons.</summary>
    Unspecified = 0,
    /// <summary>The error has no cause more specific than its code.</summary>
    Other = 1,
    /// <summary>A node's disk is nearly full, so the node refuses writes.</summary>
    DiskFull = 2,
    /// <summary>The group's leases and their keys have reached LeaseMebibytesMax.</summary>
    LeaseTableFull = 3,
    /// <summary>The node or its replica of the group is stopping or has stopped.</summary>
    Stopping = 4,
    /// <summary>The keyspace is closed while it is migrated from etcd.</summary>
    Migrating = 5,
    /// <summary>A transaction writes a key twice in one branch.</summary>
    DuplicateKey = 6,
    /// <summary>A put asked to keep the current value or lease, but the key does not exist.</summary>
    KeyNotFound = 7,
    /// <summary>The lease, user or role to be created exists, or the cluster already has users.</summary>
    AlreadyExists = 8,
    /// <summary>The client's certificate does not name a user of the cluster.</summary>
    UnknownUser = 9,
    /// <summary>The node has lost its data and waits for kvctl node replace.</summary>
    NodeWiped = 10,
    /// <summary>The node was removed from the cluster.</summary>
    NodeRemoved = 11,
    /// <summary>A node is close to its memory limit.</summary>
    MemoryFull = 12,
    /// <summary>The request needs a higher cluster version.</summary>
    ClusterVersionTooLow = 13,
    /// <summary>The client session was opened in another group than the one that received the write.</summary>
    SessionElsewhere = 14,
}
