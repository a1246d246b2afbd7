using System.Collections.Concurrent;
using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol;
using KvStore.Protocol.Surveys;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// The nodes of one diagnosis: the members and all endpoints, whichever cluster answers there. Thread-safe.
/// </summary>
internal sealed class DiagnosedNodes(ConnectionTable connections, TopologySource topology)
    : ClientNodes(connections, topology), IDisposable
{
    private readonly TopologySource _topology = topology;
    private readonly ConcurrentDictionary<string, Lazy<NodeConnection>> _unbound = [];
    private string _listedCluster = "";

    public override string ClusterId => _listedCluster;

    /// <summary>Another cluster refuses calls that name the client's cluster, so they are repeated without.</summary>
    public override async Task<T> CallAsync<T>(QueriedNode node, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> send,
        CallOptions options)
    {
        try
        {
            return await base.CallAsync(node, send, options).ConfigureAwait(false);
        }
        catch (RpcException e) when (
            e.Trailers.Get(CallHeaders.OtherCluster) is not null && !_topology.Successors.UsesPassword)
        {
            var connection = _unbound.GetOrAdd(node.Address,
                address => new(() => _topology.Successors.OpenToAnyCluster(address))).Value;
            using var call = send(connection.Invoker, options);
            return await call.ResponseAsync.ConfigureAwait(false);
        }
    }

    public void Dispose()
    {
        foreach (var connection in _unbound.Values) connection.Value.Close();
    }

    protected override async Task<IEnumerable<(ulong Id, string Address)>> ListAsync(TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        _topology.AcceptAnyCluster();
        var listed = (await base.ListAsync(timeout, cancellationToken).ConfigureAwait(false)).ToList();
        var mapped = _topology.ListedNodes.Select(node => (node.NodeId, node.ClientAddress));
        // The first map may have arrived after the endpoints were listed in its place.
        if (mapped.SequenceEqual(listed)) _listedCluster = _topology.Current.ClusterId;

        var others = _topology.Endpoints.Except(listed.Select(node => node.Address));
        return listed.Concat(others.Select(address => (0UL, address)));
    }
}
