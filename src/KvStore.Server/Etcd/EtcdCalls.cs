using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Grpc;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Etcd;

/// <summary>
/// The outermost layer of every etcd service. It identifies the caller before the handler runs, because the keyspace
/// and the relay depend on the caller, and it translates the handler's errors.
/// </summary>
internal sealed class EtcdCalls(ServerServiceDefinition.Builder builder, NodeAccess access) : PassingBinder(builder)
{
    private const string TokenHeader = "token";
    private const string Bearer = "Bearer ";

    public static ServerServiceDefinition Wrap(ServerServiceDefinition service, NodeAccess access)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new EtcdCalls(builder, access));
        return builder.Build();
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method, async (TRequest request, ServerCallContext context) =>
        {
            try
            {
                if (access.Gate.IsOn)
                    await IdentifyAsync(access.Callers, context.GetHttpContext()).ConfigureAwait(false);
                return await handler!(request, context).ConfigureAwait(false);
            }
            catch (Exception e) when (Translate(e, context) is { } translated)
            {
                throw translated;
            }
        });

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context) =>
                StreamAsync(context, () => handler!(request, responses, context)));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        Builder.AddMethod(method,
            (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                ServerCallContext context) => StreamAsync(context, () => handler!(requests, responses, context)));

    private async Task StreamAsync(ServerCallContext context, Func<Task> run)
    {
        try
        {
            if (access.Gate.IsOn) await IdentifyAsync(access.Callers, context.GetHttpContext()).ConfigureAwait(false);
            await run().ConfigureAwait(false);
        }
        catch (Exception e) when (Translate(e, context) is { } translated)
        {
            throw translated;
        }
    }

    private static RpcException? Translate(Exception failure, ServerCallContext context) => failure switch
    {
        NodeException node => EtcdErrors.Translate(node.Error, context),
        RpcException rpc when EtcdErrors.Translate(rpc, context) is var translated && translated != rpc => translated,
        _ => null,
    };

    /// <summary>etcd clients send a bare token. The native handlers expect a bearer token.</summary>
    public static async ValueTask IdentifyAsync(Callers callers, HttpContext http)
    {
        var headers = http.Request.Headers;
        var token = headers[TokenHeader].ToString() is { Length: > 0 } given ? given : headers.Authorization.ToString();
        if (token.Length > 0)
            headers.Authorization =
                token.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase) ? token : Bearer + token;
        http.Features.Set(await callers.IdentifyAsync(http).ConfigureAwait(false));
    }
}
