using System.Globalization;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.Server.Grpc;
using KvStore.Server.Requests;

namespace KvStore.Server.Routes;

/// <summary>
/// Forwards a unary call to the node that its <see cref="CallHeaders.Node"/> header names, for a client that cannot
/// reach that node itself.
/// </summary>
internal sealed class NamedNodeCalls(ServerServiceDefinition.Builder builder, NodeId self, Router router)
    : PassThroughBinder(builder)
{
    public static ServerServiceDefinition Wrap(ServerServiceDefinition service, NodeId self, Router router)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new NamedNodeCalls(builder, self, router));
        return builder.Build();
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) =>
        base.AddMethod<TRequest, TResponse>(method, (request, context) => TargetOf(context) is { } target
            ? target.CreateCallInvoker().AsyncUnaryCall(method, null, Router.Options(context), request).ResponseAsync
            : handler!(request, context));

    /// <summary>Returns null if this node serves the call. A forwarded call does not carry the header.</summary>
    private GrpcChannel? TargetOf(ServerCallContext context)
    {
        if (context.RequestHeaders.GetValue(CallHeaders.Node) is not { } text) return null;
        if (!ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var node))
            throw Errors.ToRpc(new NodeError(NodeErrorCode.InvalidArgument, $"{CallHeaders.Node}: expected a node id"));
        // The trailer tells the client that an error comes from the named node. Earlier releases do not send it.
        context.ResponseTrailers.Add(CallHeaders.Node, node.ToString(CultureInfo.InvariantCulture));
        return node == self.Value ? null : router.ChannelTo(new NodeId(node)) ?? throw Errors.ToRpc(
            new NodeError(NodeErrorCode.Unavailable, $"this node knows no client address of node {node}"));
    }
}
