using KvStore.Node;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Pipeline;

/// <summary>
/// Gives a time limit to every unary call whose caller has set no deadline. The nested calls of a route also share the
/// route's limit. The stage refuses a call whose deadline has already passed, which the gRPC server would still run,
/// and even without a deadline if less than one tick remained.
/// </summary>
internal sealed class DeadlineStage(TimeProvider timers) : PipelineStage(StageScope.Call)
{
    public const string TimeoutHeader = "grpc-timeout";

    /// <summary>A handler's own time limit passes this much earlier, because its error can name the cause.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(1);

    private static readonly NodeError Late =
        new(NodeErrorCode.DeadlineExceeded, "the deadline had already passed when the call arrived; nothing was done");

    /// <summary>
    /// Returns the rest of a route's time limit, or null if it has none. The limit begins when it is first needed, so
    /// the upload of the body does not count.
    /// </summary>
    public static TimeSpan? LeftOfRoute(RequestContext context, TimeProvider clock) =>
        context.Method.IsRoute && LimitOf(context.Method) is { } limit
            ? limit - clock.GetElapsedTime(context.Request.LimitBegan ??= clock.GetTimestamp()) : null;

    /// <summary>Returns the error of a route that has no time left for a further call, or null.</summary>
    public static NodeError? ExpiryOfRoute(RequestContext context, TimeProvider clock) =>
        LeftOfRoute(context, clock) <= Grace ? Expired(context.Method, LimitOf(context.Method)!.Value) : null;

    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next)
    {
        if (method.IsStream) return next;
        var limit = LimitOf(method);
        return call => !HasTime(call.Context) ? throw new NodeException(Late)
            : limit is { } time && call.Context.Deadline == DateTime.MaxValue ? RunAsync(method, time, call, next)
            : next(call);
    }

    private static TimeSpan? LimitOf(ApiMethod method) => method.TimeLimit switch
    {
        TimeLimit.Short => CallTimeLimit.Default + Grace,
        TimeLimit.Long => TimeSpan.FromMinutes(1),
        _ => null,
    };

    private static bool HasTime(RequestContext context) => context.Deadline == DateTime.MaxValue
        ? context.Request.Header(TimeoutHeader) is null : context.Deadline > Ambient.UtcNow;

    private static TimeSpan Min(TimeSpan first, TimeSpan second) => first < second ? first : second;

    private static NodeError Expired(ApiMethod method, TimeSpan limit) => new(NodeErrorCode.DeadlineExceeded,
        $"the cluster did not respond within {limit.TotalSeconds:0} s; try again, or use another node")
    {
        OutcomeUnknown = method.MayWrite,
    };

    private ITimer StartTimer(CancellableCall call, ApiMethod method, TimeSpan limit, TimeSpan left) =>
        timers.CreateTimer(_ => call.End(ExpiryOfRoute(call, timers) ?? Expired(method, limit)), null,
            Min(left, CallTimeLimit.Max), Timeout.InfiniteTimeSpan);

    private async Task<TResponse?> RunAsync<TRequest, TResponse>(ApiMethod method, TimeSpan limit,
        ApiCall<TRequest, TResponse> call, CallHandler<TRequest, TResponse> next)
    {
        if (call.Request is AcquireLockRequest claim) limit += TimeSpan.FromMilliseconds(claim.WaitMs);
        var left = Min(limit, LeftOfRoute(call.Context, timers) ?? limit);
        if (left <= Grace) throw new NodeException(ExpiryOfRoute(call.Context, timers)!);
        using var timed = new CancellableCall(call.Context) { DefaultLimit = Min(CallTimeLimit.Default, left - Grace) };
        try
        {
            var response = next(call with { Context = timed });
            // Most reads have finished by now, and need no timer.
            using var timer = response.IsCompleted ? null : StartTimer(timed, method, limit, left);
            return await response.ConfigureAwait(false);
        }
        catch (Exception e) when (timed.EndedBy is { } expired && Errors.IsCancellation(e))
        {
            throw new NodeException(expired);
        }
    }
}
