using System.Diagnostics;
using Grpc.Core;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Server.Grpc;
using KvStore.Server.Metrics;
using KvStore.Server.Requests;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Counts the unary calls of a service, and records spans and durations for them if a listener is attached. Streams are
/// not wrapped. <see cref="BatchTelemetry"/> records the operations of a session.
/// </summary>
internal sealed class TracedCalls(ServerServiceDefinition.Builder builder, KeyspaceNames keyspaces,
    OperationCounts counts) : PassThroughBinder(builder)
{
    public static ServerServiceDefinition Wrap(ServerServiceDefinition service, KeyspaceNames keyspaces,
        OperationCounts counts)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new TracedCalls(builder, keyspaces, counts));
        return builder.Build();
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler)
    {
        var operation = OperationOf(method);
        var durations = counts.Of(operation);
        Builder.AddMethod(method,
            (TRequest request, ServerCallContext context) =>
                ServeAsync(operation, durations, handler!, request, context));
    }

    /// <summary>Returns a method's operation name, such as <c>put</c> or <c>lock.acquire</c>.</summary>
    private static string OperationOf(IMethod method)
    {
        var service = method.ServiceName[(method.ServiceName.LastIndexOf('.') + 1)..];
        var name = OperationTelemetry.NameOf(method.Name);
        return service == nameof(Kv) ? name : $"{OperationTelemetry.NameOf(service)}.{name}";
    }

    private static ActivityContext CallerOf(ServerCallContext context)
    {
        var headers = context.GetHttpContext().Request.Headers;
        return ActivityContext.TryParse(headers.TraceParent, headers.TraceState, isRemote: true, out var caller)
            ? caller : default;
    }

    private static ErrorCode ErrorOf(Exception failure) => failure switch
    {
        RpcException e when e.Trailers.GetValueBytes(Errors.Trailer) is { } error => Error.Parser.ParseFrom(error).Code,
        RpcException e when Enum.TryParse<ErrorCode>(e.StatusCode.ToString(), out var code) => code,
        _ => ErrorCode.Internal,
    };

    private async Task<TResponse> ServeAsync<TRequest, TResponse>(string operation, DurationHistogram durations,
        UnaryServerMethod<TRequest, TResponse> handler, TRequest request, ServerCallContext context)
        where TRequest : class
        where TResponse : class
    {
        var telemetry = OperationTelemetry.IsOn
            ? OperationTelemetry.Begin(operation, keyspaces.Of(request), CallerOf(context))
            : (OperationTelemetry?)null;
        var begin = Stopwatch.GetTimestamp();
        try
        {
            var response = await handler(request, context).ConfigureAwait(false);
            telemetry?.End(null);
            return response;
        }
        // Only the caller's cancellation aborts the HTTP request. An expired deadline does not.
        catch (Exception) when (context.GetHttpContext().RequestAborted.IsCancellationRequested)
        {
            counts.Failed(operation, null);
            telemetry?.EndCancelled();
            throw;
        }
        catch (Exception e)
        {
            var error = ErrorOf(e);
            counts.Failed(operation, error);
            telemetry?.End(error);
            throw;
        }
        finally
        {
            durations.Add(Stopwatch.GetElapsedTime(begin));
        }
    }
}
