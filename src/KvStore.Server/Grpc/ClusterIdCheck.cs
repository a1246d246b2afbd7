using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using KvStore.Server.Routes;

namespace KvStore.Server.Grpc;

/// <summary>
/// Refuses requests that carry the id of another cluster. Requests without an id are served. The HTTP API returns the
/// id to each request that lacks it, so that a client learns it without a call of its own.
/// </summary>
internal sealed class ClusterIdCheck(string clusterId, Func<IEnumerable<string>?> predecessors)
    : PipelineStage(StageScope.Request)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => call =>
    {
        Check(method, call.Context);
        return next(call);
    };

    private void Check(ApiMethod method, ServerCallContext context)
    {
        var wanted = context.GetHttpContext().Request.Headers[CallHeaders.ClusterId].ToString();
        if (wanted.Equals(clusterId, StringComparison.OrdinalIgnoreCase)) return;
        if (method.IsRoute) context.GetHttpContext().Response.Headers[CallHeaders.ClusterId] = clusterId;
        if (wanted.Length == 0) return;
        // For a forwarded call, report Unavailable instead of a cluster id mismatch. The forwarding node reached the
        // wrong cluster, but the client itself is connected to the correct one.
        if (Router.IsForwarded(context))
            throw Errors.ToRpc(new NodeError(NodeErrorCode.Unavailable,
                "the request was forwarded to an address where another cluster answers; nothing was done"));
        var refusal = Errors.ToRpc(new NodeError(NodeErrorCode.FailedPrecondition,
            "this node belongs to another cluster, not the one that the request names; nothing was done. Check the "
            + "endpoints and the nodes' ClientAddress"));
        Mark(CallHeaders.OtherCluster, "1");
        if (predecessors()?.Contains(wanted, StringComparer.OrdinalIgnoreCase) == true)
            Mark(CallHeaders.Successor, clusterId);
        throw refusal;

        void Mark(string name, string value)
        {
            refusal.Trailers.Add(name, value);
            if (method.IsRoute) context.GetHttpContext().Response.Headers[name] = value;
        }
    }
}
