using Grpc.Core;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Pipeline;

/// <summary>
/// The gRPC methods as other handlers call them, behind the stages that run per call. All methods are added before the
/// first call.
/// </summary>
internal sealed class NestedCalls
{
    private readonly Dictionary<string, Delegate> _handlers = [];

    public void Add<TRequest, TResponse>(ApiMethod method, CallHandler<TRequest, TResponse> handler) =>
        _handlers[method.FullName] = handler;

    public CallHandler<TRequest, TResponse> Find<TRequest, TResponse>(ApiMethod method) =>
        (CallHandler<TRequest, TResponse>)_handlers[method.FullName];

    /// <summary>Returns an invoker for generated clients, whose calls have the request's caller.</summary>
    public CallInvoker For(IncomingRequest request) => new NestedCallInvoker(this, request, request.Aborted);

    /// <summary>Returns an invoker like <see cref="For"/>, but aborting the request cancels no call.</summary>
    public CallInvoker Outliving(IncomingRequest request) =>
        new NestedCallInvoker(this, request, CancellationToken.None);

    /// <summary>
    /// Calls the method with these messages. It runs in the context of the outer call, so it must finish before that
    /// call does.
    /// </summary>
    public Task<TResponse> CallAsync<TRequest, TResponse>(TRequest request, RequestContext context) =>
        Find<TRequest, TResponse>(MethodTable.Of<TRequest, TResponse>())(new(context, request))!;

    /// <summary>Returns <see cref="CallAsync"/> for one method.</summary>
    public UnaryHandler<TRequest, TResponse> Unary<TRequest, TResponse>() => CallAsync<TRequest, TResponse>;

    /// <inheritdoc cref="CallAsync"/>
    public Task StreamAsync<TRequest, TResponse>(IAsyncStreamReader<TRequest> requests,
        IServerStreamWriter<TResponse> responses, RequestContext context) =>
        Find<TRequest, TResponse>(MethodTable.Of<TRequest, TResponse>())(new(context, default, requests, responses));
}

internal delegate Task<TResponse> UnaryHandler<in TRequest, TResponse>(TRequest request, RequestContext context);
