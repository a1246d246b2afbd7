using KvStore.Client.Internal.Transport;

namespace KvStore.Client.Internal.Routing;

/// <summary>The connection for a request.</summary>
/// <param name="Connection">Leads to the wanted node, or to one of the client's endpoints.</param>
/// <param name="IsForwarded">Whether the node that receives the request may have to forward it.</param>
internal readonly record struct NodeRoute(NodeConnection Connection, bool IsForwarded)
{
    public IOperationSender Sender => IsForwarded ? Connection.ForwardingSender : Connection.Sender;
}
