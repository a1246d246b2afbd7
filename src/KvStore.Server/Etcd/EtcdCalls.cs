using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Etcd.Metrics;
using KvStore.Server.Grpc;

namespace KvStore.Server.Etcd;

/// <summary>
/// The outermost layer of every etcd service. It identifies the caller before the handler runs, because the choice of
/// keyspace and the relaying depend on the caller. It also translates errors and counts calls.
/// </summary>
internal sealed class EtcdCalls(ServerServiceDefinition.Builder builder, EtcdCallers callers, RequireLeaderCheck leader,
    CallMetrics metrics) : PassThroughBinder(builder)
{
    public static ServerServiceDefinition Wrap(ServerServiceDefinition service, EtcdCallers callers,
        RequireLeaderCheck leader, CallMetrics metrics)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new EtcdCalls(builder, callers, leader, metrics));
        return builder.Build();
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler)
    {
        var counts = metrics.Add(method);
        Builder.AddMethod(counts.CountingBytes(method), async (TRequest request, ServerCallContext context) =>
        {
            var (began, code) = (Begin(counts, context), StatusCode.OK);
            try
            {
                await callers.IdentifyAsync(context).ConfigureAwait(false);
                await leader.WaitAsync(context).ConfigureAwait(false);
                return await handler!(request, context).ConfigureAwait(false);
            }
            catch (Exception e) when (Translate(e, context, out code) is { } translated)
            {
                throw translated;
            }
            finally
            {
                counts.End(began, code);
            }
        });
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler)
    {
        var counts = metrics.Add(method);
        Builder.AddMethod(counts.CountingBytes(method),
            (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context) =>
                StreamAsync(context, counts, call => handler!(request, responses, call)));
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler)
    {
        var counts = metrics.Add(method);
        Builder.AddMethod(counts.CountingBytes(method),
            (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                ServerCallContext context) =>
                StreamAsync(context, counts, call => handler!(requests, responses, call)));
    }

    private async Task StreamAsync(ServerCallContext context, MethodCounts counts, Func<ServerCallContext, Task> run)
    {
        var (began, code) = (Begin(counts, context), StatusCode.OK);
        try
        {
            await callers.IdentifyAsync(context).ConfigureAwait(false);
            await leader.RunAsync(context, run).ConfigureAwait(false);
        }
        catch (Exception e) when (Translate(e, context, out code) is { } translated)
        {
            throw translated;
        }
        finally
        {
            counts.End(began, code);
        }
    }

    private long Begin(MethodCounts counts, ServerCallContext context)
    {
        metrics.Requests.Add(counts.Method.Type,
            context.GetHttpContext().Request.Headers[ClientRequestCounts.VersionHeader]);
        return counts.Begin();
    }

    /// <summary>
    /// Returns the equivalent etcd error, or null if the failure needs no translation. It also outputs the call's
    /// status code.
    /// </summary>
    private static RpcException? Translate(Exception failure, ServerCallContext context, out StatusCode code)
    {
        var translated = failure switch
        {
            NodeException node => EtcdErrors.Translate(node.Error, context),
            RpcException rpc => EtcdErrors.Translate(rpc, context),
            _ => null,
        };
        code = translated?.StatusCode
            ?? (failure is OperationCanceledException or IOException ? StatusCode.Cancelled : StatusCode.Unknown);
        return translated == failure ? null : translated;
    }
}
