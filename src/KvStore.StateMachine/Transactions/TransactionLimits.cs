namespace KvStore.StateMachine.Transactions;

/// <summary>What one transaction may do. Frozen: apply checks it, so all replicas must agree.</summary>
public static class TransactionLimits
{
    /// <summary>A transaction that holds no other one is 1 deep.</summary>
    public const int DepthMax = 8;
    /// <summary>A level takes two nested messages, of which protobuf's parsers accept 100.</summary>
    public const int EtcdDepthMax = 48;
    /// <summary>Keys that compares, gets and deletes look at, together: about 0.2 s of the apply thread.</summary>
    public const int KeysVisitedMax = 1_000_000;
    /// <summary>About as many keys as fit into etcd's default quota.</summary>
    public const int EtcdKeysVisitedMax = 10_000_000;
    /// <summary>
    /// Of the serialized response. With its header and the frame around it, it fits in a gRPC message of 4 MiB.
    /// </summary>
    public const int ResponseBytesMax = (4 << 20) - 1024;
    /// <summary>The limit of the response in an etcd keyspace, unless a session stores it.</summary>
    public const int EtcdResponseBytesMax = 64 << 20;
    /// <summary>The longest token of a key reservation.</summary>
    public const int ReservationBytesMax = 256;
}
