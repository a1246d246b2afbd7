using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>All nodes as a client reaches them: directly, or through one of its endpoints. Thread-safe.</summary>
internal class ClientNodes(ConnectionTable connections, TopologySource topology) : NodeFanOut
{
    private readonly NodeCalls _calls = new(connections, topology);

    public override async Task<T> CallAsync<T>(QueriedNode node, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> send,
        CallOptions options)
    {
        if (!Endpoint.IsAddress(node.Address)) throw Unreachable("the node advertises no routable client address");
        return await _calls.CallAsync(node.Address, options, (connection, call) => send(connection.Invoker, call))
            .ConfigureAwait(false);
    }

    public override Status StatusOf(RpcException error, QueriedNode node)
    {
        var failure = FailureReader.Read(error, node.Address);
        var code = failure.Denied ? StatusCode.PermissionDenied
            : failure.Code == ErrorCode.Unavailable ? StatusCode.Unavailable : error.StatusCode;
        var detail = failure.Message.Replace($"{node.Address}: {error.StatusCode}: ", "", StringComparison.Ordinal);
        return new Status(code, detail);
    }

    /// <summary>
    /// Lists the nodes of the cluster map. If the nodes have not formed a cluster yet, there is no map, and the
    /// client's endpoints are listed instead.
    /// </summary>
    protected override async Task<IEnumerable<(ulong Id, string Address)>> ListAsync(TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        if (await ListFromMapAsync(cancellationToken).ConfigureAwait(false) is { } listed) return listed;
        var options = new CallOptions(deadline: Ambient.UtcNow + timeout, cancellationToken: cancellationToken);
        var endpoints = await Task.WhenAll(topology.Endpoints.Select(each => IdentifyAsync(each, options)))
            .ConfigureAwait(false);
        // The first refresh may have timed out on a slow node that does have a map, so the map is requested again.
        if (endpoints.Any(each => each.Id != 0)
            && await ListFromMapAsync(cancellationToken).ConfigureAwait(false) is { } late)
            return late;
        return endpoints.DistinctBy(each => (each.Id, each.Id == 0 ? each.Address : ""));
    }

    private async Task<IEnumerable<(ulong Id, string Address)>?> ListFromMapAsync(CancellationToken cancellationToken)
    {
        var failure = await topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        if (failure is { IsFinal: true })
            throw FailureTranslation.ToException(failure, $"cluster map: {failure.Message}", KvOutcome.NotApplied);
        return topology.ListedNodes is { Count: > 0 } nodes
            ? nodes.Select(node => (node.NodeId, node.ClientAddress)) : null;
    }

    private async Task<(ulong Id, string Address)> IdentifyAsync(string address, CallOptions options)
    {
        try
        {
            var status = await connections.To(address).Cluster.StatusAsync(new(), options).ConfigureAwait(false);
            return (status.NodeId, address);
        }
        catch (RpcException)
        {
            // List the endpoint with an unknown node id. The error is ignored here, because the next call to the
            // endpoint reports it.
            return (0, address);
        }
    }

    private static RpcException Unreachable(string reason) => new(new Status(StatusCode.Unavailable, reason));
}
