using Grpc.Core;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <summary>Reaches all nodes for a console request. This node forwards each call on behalf of the user.</summary>
/// <param name="known">The cluster map, if the request has already read it.</param>
internal sealed class ConsoleNodes(CallInvoker invoker, ClusterMap? known = null) : NodeFanOut
{
    public override Task<T> CallAsync<T>(QueriedNode node, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> send,
        CallOptions options) =>
        send(invoker, options.WithHeaders(ConsoleCalls.HeadersFor(node.Id))).ResponseAsync;

    protected override async Task<IEnumerable<(ulong Id, string Address)>> ListAsync(TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        var map = known ?? await new Cluster.ClusterClient(invoker).GetMapAsync(new(),
            deadline: Ambient.UtcNow + timeout, cancellationToken: cancellationToken).ConfigureAwait(false);
        return map.Nodes.Select(node => (node.NodeId, node.ClientAddress));
    }
}
