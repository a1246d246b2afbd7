namespace KvStore.StateMachine.Transactions;

/// <summary>
/// The limits for one transaction. They must never change, because apply checks them and all replicas must agree.
/// </summary>
public static class TransactionLimits
{
    /// <summary>The maximum nesting depth. A transaction without nested transactions has depth 1.</summary>
    public const int DepthMax = 8;
    /// <summary>
    /// The maximum nesting depth in an etcd keyspace. Each level uses two nested messages, and protobuf parsers accept
    /// at most 100 nested messages.
    /// </summary>
    public const int EtcdDepthMax = 48;
    /// <summary>
    /// The maximum number of keys that all conditions, gets and deletes may visit together. Visiting them takes about
    /// 0.2 s on the apply thread.
    /// </summary>
    public const int KeysVisitedMax = 1_000_000;
    /// <summary>
    /// The maximum number of visited keys in an etcd keyspace, which is about as many as fit into etcd's default quota.
    /// </summary>
    public const int EtcdKeysVisitedMax = 10_000_000;
    /// <summary>
    /// The maximum size of the serialized response. Together with its header and framing, the response fits into a gRPC
    /// message of 4 MiB.
    /// </summary>
    public const int ResponseBytesMax = (4 << 20) - 1024;
    /// <summary>
    /// The maximum size of the response in an etcd keyspace, unless a client session stores the response.
    /// </summary>
    public const int EtcdResponseBytesMax = 64 << 20;
    /// <summary>The longest token of a key reservation.</summary>
    public const int ReservationBytesMax = 256;
}
