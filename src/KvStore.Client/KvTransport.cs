namespace KvStore.Client;

/// <summary>How operations are sent to the nodes. All transports have the same guarantees.</summary>
public enum KvTransport
{
    /// <summary>
    /// Operations are batched on one bidirectional stream per node, which gives the highest throughput.
    /// </summary>
    Session,
    /// <summary>
    /// Each operation is a separate gRPC call. This suits debugging, comparisons, and programs that exit after one
    /// operation.
    /// </summary>
    Unary,
    /// <summary>
    /// Like <see cref="Session"/>, for a client that loads data. The nodes treat its requests as background work, and
    /// slow them down when the latency of other clients' writes rises or their <c>BackgroundRateMebibytesMax</c> is
    /// reached. The time that an operation waits behind the client's earlier operations does not count towards its
    /// timeout.
    /// </summary>
    Bulk,
}
