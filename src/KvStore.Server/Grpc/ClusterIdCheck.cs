using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Server.Requests;
using KvStore.Server.Routes;

namespace KvStore.Server.Grpc;

/// <summary>Refuses requests that carry the id of another cluster. Requests without an id are served.</summary>
internal sealed class ClusterIdCheck(ServerServiceDefinition.Builder builder, string clusterId)
    : PassThroughBinder(builder)
{
    public static ServerServiceDefinition Wrap(ServerServiceDefinition service, ReadOnlyMemory<byte> clusterId)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new ClusterIdCheck(builder, Convert.ToHexStringLower(clusterId.Span)));
        return builder.Build();
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) =>
        base.AddMethod<TRequest, TResponse>(method, (request, context) => handler!(request, Checked(context)));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context) =>
                handler!(request, responses, Checked(context)));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                ServerCallContext context) => handler!(requests, responses, Checked(context)));

    private ServerCallContext Checked(ServerCallContext context)
    {
        var wanted = context.GetHttpContext().Request.Headers[CallHeaders.ClusterId].ToString();
        if (wanted.Length == 0 || wanted.Equals(clusterId, StringComparison.OrdinalIgnoreCase)) return context;
        // For a forwarded call, report Unavailable instead of a cluster id mismatch. The forwarding node reached the
        // wrong cluster, but the client itself is connected to the correct one.
        if (Router.IsForwarded(context))
            throw Errors.ToRpc(new NodeError(NodeErrorCode.Unavailable,
                "the request was forwarded to an address where another cluster answers; nothing was done"));
        var refusal = Errors.ToRpc(new NodeError(NodeErrorCode.FailedPrecondition,
            "this node belongs to another cluster, not the one that the request names; nothing was done. Check the "
            + "endpoints and the nodes' ClientAddress"));
        refusal.Trailers.Add(CallHeaders.OtherCluster, "1");
        throw refusal;
    }
}
