namespace KvStore.Client;

/// <summary>How operations are sent to the nodes. Both transports have the same guarantees.</summary>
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
}
