using KvStore.Node;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.Server.Connections;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;

namespace KvStore.Server.Hosting;

/// <summary>Refuses the requests of an <see cref="ExcessConnection"/>, so that clients try another node.</summary>
internal sealed class ExcessConnectionCheck(NodeId node) : PipelineStage(StageScope.Request)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => call =>
    {
        var request = call.Context.Request;
        if (request.Excess is not { IsAdmitted: false } excess || excess.Limit.TryAdmit(excess)) return next(call);
        request.AddTrailer(CallHeaders.ConnectionLimit, "1");
        throw new NodeException(new NodeError(NodeErrorCode.Unavailable,
            $"node {node} has reached its limit of {excess.Limit.Max} connections; close unused clients, use another "
            + "node, or raise the node's open-file limit or memory limit"));
    };
}
