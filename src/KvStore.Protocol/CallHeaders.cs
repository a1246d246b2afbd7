namespace KvStore.Protocol;

/// <summary>Names of gRPC metadata that clients and nodes share.</summary>
internal static class CallHeaders
{
    /// <summary>Request header: the hexadecimal id of the cluster that the request is meant for.</summary>
    public const string ClusterId = "kvstore-cluster-id";

    /// <summary>Trailer: the node refused the request because it belongs to another cluster.</summary>
    public const string OtherCluster = "kvstore-other-cluster";

    /// <summary>Trailer: the node refused the request because its connection is beyond the node's limit.</summary>
    public const string ConnectionLimit = "kvstore-connection-limit";

    /// <summary>Trailer: the id of the answering cluster, which has replaced the one that the request names.</summary>
    public const string Successor = "kvstore-successor";

    /// <summary>
    /// Request header: the earliest generation that may serve the request. As a response header of the HTTP API, it
    /// is the generation of the answering cluster. See <see cref="Generations"/>.
    /// </summary>
    public const string Generation = "kvstore-generation";

    /// <summary>
    /// Request header of a watch stream: the id of the group that serves all watches of the stream. A node that has no
    /// replica of that group relays the stream to another node.
    /// </summary>
    public const string WatchGroup = "kvstore-watch-group";

    /// <summary>Request header of a session stream: its requests are background work. The value is ignored.</summary>
    public const string Bulk = "kvstore-bulk";

    /// <summary>
    /// Marks a call that repeats one that timed out, so that it avoids a silent connection. The channel removes the
    /// header, and ignores its value.
    /// </summary>
    public const string AfterTimeout = "kvstore-after-timeout";

    /// <summary>Request header of a call about one node: the id of the node to which the call is forwarded.</summary>
    public const string Node = "kvstore-node";

    /// <summary>Request header: the fence of the standby's follower that makes the call, in decimal.</summary>
    public const string FollowerFence = "kvstore-follower-fence";
}
