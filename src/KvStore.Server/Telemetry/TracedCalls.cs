using System.Diagnostics;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Counts the native unary calls, and records spans and durations for them if a listener is attached.
/// <see cref="BatchTelemetry"/> records the operations of a session.
/// </summary>
internal sealed class TracedCalls(KeyspaceNames keyspaces, OperationCounts counts) : PipelineStage(StageScope.Call)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next)
    {
        if (method.Api != ApiKind.Native || method.IsStream) return next;
        var operation = method.Operation;
        var durations = counts.Of(operation);
        return call => ServeAsync(operation, durations, call, next);
    }

    private static ActivityContext CallerOf(RequestContext context) => ActivityContext.TryParse(
        context.Request.Header("traceparent"), context.Request.Header("tracestate"), isRemote: true, out var caller)
        ? caller : default;

    private static ErrorCode ErrorOf(Exception failure) => failure switch
    {
        _ when Errors.Of(failure) is { } error => (ErrorCode)error.Code,
        _ when Enum.TryParse<ErrorCode>(Errors.CodeOf(failure)?.ToString(), out var code) => code,
        _ => ErrorCode.Internal,
    };

    private async Task<TResponse?> ServeAsync<TRequest, TResponse>(string operation, DurationHistogram durations,
        ApiCall<TRequest, TResponse> call, CallHandler<TRequest, TResponse> next)
    {
        var telemetry = OperationTelemetry.IsOn
            ? OperationTelemetry.Begin(operation, keyspaces.Of(call.Request!), CallerOf(call.Context))
            : (OperationTelemetry?)null;
        var begin = Ambient.Time.GetTimestamp();
        try
        {
            var response = await next(call).ConfigureAwait(false);
            telemetry?.End(null);
            return response;
        }
        // Only the caller's cancellation aborts the HTTP request. An expired deadline does not.
        catch (Exception) when (call.Context.Request.Aborted.IsCancellationRequested)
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
            durations.Add(Ambient.Time.GetElapsedTime(begin));
        }
    }
}
