using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Guards;

/// <summary>
/// Authorizes, throttles and audits every call, and cancels long-running calls whose permission is revoked. It also
/// removes the keys that the caller may not read from errors and from descriptions of the cluster.
/// </summary>
internal sealed class GuardedCalls(AccessGate gate, CallerAuthenticator callers, AccessRequestBuilder requestBuilder,
    RunningCalls running) : PipelineStage(StageScope.Call)
{
    /// <summary>Marks a relayed call as a later step of an etcd call that the rate limit has admitted.</summary>
    public const string ContinuesHeader = "kvstore-etcd-continues";

    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next)
    {
        if (method.Access.IsLeftToHandler) return next;
        return call => !gate.IsOn ? next(call)
            : method.IsStream || method.WaitsForLock ? RunAsync(method, call, next) : AnswerAsync(method, call, next);
    }

    /// <param name="request">The request, or null if the requests arrive as a stream.</param>
    /// <exception cref="NodeException">The call is refused.</exception>
    private async ValueTask<AccessRequest> AdmitAsync(ApiMethod method, object? request, RequestContext context)
    {
        // The request has no caller yet if its route is public, or if access control was disabled when it began.
        var caller = context.Request.Caller ??=
            await callers.IdentifyAsync(context.Request, context.Request.Token).ConfigureAwait(false);
        var access = method.AccessRequestOf(caller);
        access.Bytes = (request as IMessage)?.CalculateSize() ?? 0;
        access.MayExceedRateLimit = context.Method.Access.IsNeverThrottled || ContinuesEtcdCall(context)
            || context.Request is { IsThrottledOnce: true, HasPassedRateLimit: true }
            || (caller.IsForwarded && context.Request.Header(ContinuesHeader) is not null);
        NodeError? invalid = null;
        try
        {
            if (request is not null) requestBuilder.Fill(access, caller, request);
        }
        catch (NodeException e)
        {
            // Report this error only after authorization, so that an unauthorized caller learns nothing from it.
            invalid = e.Error;
        }
        // A tenant must not be denied only because this node does not know its index yet.
        if (AccessRequestBuilder.DependsOnIndex(request)
            && gate.Check(caller, access) is { Code: not NodeErrorCode.Unavailable })
            await requestBuilder.RefillAsync(access, request!, context).ConfigureAwait(false);
        var refusal = await gate.DecideAsync(caller, access, context.CancellationToken).ConfigureAwait(false);
        if ((refusal ?? invalid) is { } error) throw new NodeException(gate.Disclose(caller, error));
        if (access.Scope == Scope.Keys && !method.Access.IsNeverThrottled) context.Request.HasPassedRateLimit = true;
        return access;
    }

    /// <summary>
    /// An etcd call is throttled only at its first step. Otherwise every retry of a list would use up the quota with
    /// its first page, and a failed lock call could not withdraw its claim.
    /// </summary>
    public static bool ContinuesEtcdCall(RequestContext context) => context.Request.HasPassedRateLimit
        && context.Method is { Api: ApiKind.Etcd, Wire.Type: MethodType.Unary or MethodType.ServerStreaming };

    private async Task<TResponse?> AnswerAsync<TRequest, TResponse>(ApiMethod method, ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
    {
        var access = await AdmitAsync(method, call.Request, call.Context).ConfigureAwait(false);
        var caller = call.Context.Caller;
        try
        {
            new RoutingKeyGuard(gate, caller).Apply(call.Request);
            var answer = await next(call).ConfigureAwait(false);
            new ResponseRedaction(gate, caller).Apply(answer!);

            if (access.IsRateLimited)
                gate.RateLimiter?.ChargeResponse(access.Charged(caller), ((IMessage)answer!).CalculateSize());
            return answer;
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.EpochNotMatch)
        {
            throw new NodeException(gate.Disclose(caller, e.Error));
        }
    }

    private async Task<TResponse?> RunAsync<TRequest, TResponse>(ApiMethod method, ApiCall<TRequest, TResponse> call,
        CallHandler<TRequest, TResponse> next)
    {
        var access = await AdmitAsync(method, call.Request, call.Context).ConfigureAwait(false);
        var caller = call.Context.Caller;
        using var revocable = new CancellableCall(call.Context);
        using var registration = running.Register(caller, () =>
        {
            if (gate.Check(caller, access) is { } refusal) revocable.End(refusal);
        }, revocable.End);
        try
        {
            return await next(call with { Context = revocable }).ConfigureAwait(false);
        }
        catch (Exception e) when (revocable.EndedBy is { } refusal && Errors.EndsCall(e))
        {
            gate.Conclude(caller, access, refusal);
            // Report the outcome as unknown, because the call may have taken effect before the permission was revoked.
            throw new NodeException(refusal with { OutcomeUnknown = true });
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.EpochNotMatch)
        {
            throw new NodeException(gate.Disclose(caller, e.Error));
        }
    }
}
