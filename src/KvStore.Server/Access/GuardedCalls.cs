using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Grpc;
using KvStore.Server.Requests;

namespace KvStore.Server.Access;

/// <summary>Authorizes every method of a service, and cancels long-running calls whose permission is revoked.</summary>
internal sealed class GuardedCalls(AccessGate gate, CallerAuthenticator callers, AccessRequestBuilder requestBuilder,
    RunningCalls running)
{
    public ServerServiceDefinition Wrap(ServerServiceDefinition service)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new Binder(builder, gate, this));
        return builder.Build();
    }

    /// <param name="request">The request, or null if the requests arrive as a stream.</param>
    /// <exception cref="RpcException">The call is refused.</exception>
    private async ValueTask<AccessRequest> AdmitAsync(IMethod method, MethodAccessRule rule, object? request,
        ServerCallContext context)
    {
        var http = context.GetHttpContext();
        // The caller of an etcd call or an HTTP request is identified once, for all the calls that are nested in it.
        var caller = http.Features.Get<Caller>();
        if (caller is not ({ UsesEtcdApi: true } or { UsesHttpApi: true }))
            http.Features.Set(caller = await callers.IdentifyAsync(http).ConfigureAwait(false));
        var access = rule.RequestOf(method.FullName, caller);
        access.Bytes = (request as IMessage)?.CalculateSize() ?? 0;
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
        var refusal = await gate.DecideAsync(caller, access, context.CancellationToken).ConfigureAwait(false);
        return (refusal ?? invalid) is { } error ? throw Errors.ToRpc(error) : access;
    }

    private async Task<TResponse> AnswerAsync<TRequest, TResponse>(IMethod method, MethodAccessRule rule,
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> handler)
        where TRequest : class
        where TResponse : class
    {
        await AdmitAsync(method, rule, request, context).ConfigureAwait(false);
        var answer = await handler(request, context).ConfigureAwait(false);
        if (rule.Scope == Scope.Keys)
            gate.RateLimiter?.ChargeResponse(Caller.Of(context), ((IMessage)answer).CalculateSize());
        return answer;
    }

    private async Task<TResponse> WaitAsync<TRequest, TResponse>(IMethod method, MethodAccessRule rule,
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> handler)
        where TRequest : class
        where TResponse : class
    {
        Task<TResponse>? answer = null;
        await RunAsync(method, rule, request, context, call => answer = handler(request, call)).ConfigureAwait(false);
        return await answer!.ConfigureAwait(false);
    }

    private async Task RunAsync(IMethod method, MethodAccessRule rule, object? request, ServerCallContext context,
        Func<ServerCallContext, Task> run)
    {
        var access = await AdmitAsync(method, rule, request, context).ConfigureAwait(false);
        var caller = Caller.Of(context);
        using var call = new CancellableCall(context);
        using var registration = running.Register(() =>
        {
            if (gate.Check(caller, access) is { } refusal) call.End(refusal);
        });
        try
        {
            await run(call).ConfigureAwait(false);
        }
        catch (Exception e) when (call.EndedBy is { } refusal && e is OperationCanceledException or RpcException)
        {
            gate.Conclude(caller, access, refusal);
            // Report the outcome as unknown, because the call may have taken effect before the permission was revoked.
            throw Errors.ToRpc(refusal with { OutcomeUnknown = true });
        }
    }

    /// <summary>
    /// Wraps each method in authorization. Binding fails for a kind of method that is not overridden here.
    /// </summary>
    private sealed class Binder(ServerServiceDefinition.Builder builder, AccessGate gate, GuardedCalls calls)
        : ServiceBinderBase
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            UnaryServerMethod<TRequest, TResponse>? handler)
        {
            var rule = RuleOf(method);
            builder.AddMethod(method, (TRequest request, ServerCallContext context) =>
                !gate.IsOn ? handler!(request, context)
                : rule.Waits ? calls.WaitAsync(method, rule, request, context, handler!)
                : calls.AnswerAsync(method, rule, request, context, handler!));
        }

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
            builder.AddMethod(method,
                (TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context) =>
                    Stream(method, request, context, call => handler!(request, responses, call)));

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
            builder.AddMethod(method,
                (IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
                    ServerCallContext context) =>
                    Stream(method, null, context, call => handler!(requests, responses, call)));

        private Task Stream(IMethod method, object? request, ServerCallContext context,
            Func<ServerCallContext, Task> run) =>
            gate.IsOn ? calls.RunAsync(method, RuleOf(method), request, context, run) : run(context);

        private static MethodAccessRule RuleOf(IMethod method) => MethodAccessRules.Of(method.ServiceName, method.Name);
    }
}
