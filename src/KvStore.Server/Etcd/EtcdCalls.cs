using Grpc.Core;
using KvStore.Node.Workers;
using KvStore.Server.Etcd.Metrics;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>Counts the requests of the etcd API, and translates their errors.</summary>
internal sealed class EtcdCalls(CallMetrics metrics) : PipelineStage(StageScope.Request)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next)
    {
        if (method.Api != ApiKind.Etcd) return next;
        var counts = metrics.Of(method);
        return async call =>
        {
            var (began, code) = (Begin(counts, call.Context), StatusCode.OK);
            try
            {
                var response = await next(call).ConfigureAwait(false);
                if (call.Context.Request.Refusal is { } refusal)
                    call.Context.Request.Refusal = Translate(refusal, call.Context, out code) ?? refusal;
                return response;
            }
            catch (Exception e) when (Translate(e, call.Context, out code) is { } translated)
            {
                throw translated;
            }
            finally
            {
                counts.End(began, code);
            }
        };
    }

    public override Method<TRequest, TResponse> Marshal<TRequest, TResponse>(ApiMethod method,
        Method<TRequest, TResponse> wire) => method.Api == ApiKind.Etcd ? metrics.Of(method).CountingBytes(wire) : wire;

    private long Begin(MethodCounts counts, RequestContext context)
    {
        metrics.Requests.Add(counts.Method.Wire!.Type, context.Request.Header(ClientRequestCounts.VersionHeader));
        return counts.Begin();
    }

    /// <summary>
    /// Returns the equivalent etcd error, or null if the failure needs no translation. It also outputs the call's
    /// status code.
    /// </summary>
    private static Exception? Translate(Exception failure, RequestContext context, out StatusCode code)
    {
        // The gateway reports a disconnect as an IOException before it marks the request as aborted.
        var translated = !RequestFailures.IsIoError(failure) && context.Confine(failure) is { } unexpected
            ? EtcdErrors.Translate(unexpected, context) : EtcdErrors.Translate(failure, context);
        code = translated?.StatusCode
            ?? (failure is OperationCanceledException or IOException ? StatusCode.Cancelled : StatusCode.Unknown);
        return translated == failure ? null : translated;
    }
}
