using Google.Protobuf;
using KvStore.Protocol;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Session;

/// <summary>
/// Applies the configured background rate limit to loads that arrive as unary calls: migrations from etcd, and restores
/// and imports through a load balancer. The node that receives a call from the client charges it once it has succeeded,
/// and delays its response. These clients bound the bytes that they have in flight, so that slows them down. All such
/// calls share one throttle, because a share per call would starve the node's copies.
/// </summary>
internal sealed class BulkCalls(BulkThrottle throttle) : PipelineStage(StageScope.Request)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => method.Bulk switch
    {
        BulkLoad.Always => call => RunAsync(call, next),
        BulkLoad.IfMarked => call =>
            throttle.IsLimited && call.Context.Request.Header(CallHeaders.Bulk) is not null
                ? RunAsync(call, next) : next(call),
        _ => next,
    };

    private async Task<TResponse?> RunAsync<TRequest, TResponse>(ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
    {
        var response = await next(call).ConfigureAwait(false);
        if (call.Context.Request.Refusal is not null) return response;

        // The response must arrive well before the call's deadline, or the client would repeat the write.
        var half = CallTimeLimit.Left(call.Context) / 2;
        await throttle.ObeyLimitAsync(((IMessage)call.Request!).CalculateSize(),
            half < BulkThrottle.PauseMax ? half : BulkThrottle.PauseMax, call.Context.CancellationToken)
            .ConfigureAwait(false);
        return response;
    }
}
