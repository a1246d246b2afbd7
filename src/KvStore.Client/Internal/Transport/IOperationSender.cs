namespace KvStore.Client.Internal.Transport;

/// <summary>Sends operations to one node and delivers their responses.</summary>
internal interface IOperationSender
{
    /// <summary>
    /// Queues an operation and takes ownership of it. The operation must have a route, and a write must also have a
    /// session if the client uses sessions.
    /// </summary>
    void Enqueue(Operation operation);

    /// <summary>Sends the queued operations, unless a send is already in progress.</summary>
    void Flush();

    /// <summary>
    /// Fails expired operations. If the node is unresponsive, also retries the operations that are now routed to
    /// another node.
    /// </summary>
    /// <returns>Whether any operation is queued or unanswered.</returns>
    bool Sweep(long now);

    /// <summary>Fails all remaining operations, because the client is being disposed.</summary>
    void Close();
}
