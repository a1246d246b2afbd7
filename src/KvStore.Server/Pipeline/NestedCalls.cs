using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Pipeline;

/// <summary>
/// The gRPC methods as other handlers call them, behind the stages that run per call. All methods are added before the
/// first call.
/// </summary>
internal sealed class NestedCalls
{
    private readonly Dictionary<string, Delegate> _byName = [];

    /// <summary>The handlers by their delegate type, or null if several methods have the same messages.</summary>
    private readonly Dictionary<Type, Delegate?> _byType = [];

    public void Add<THandler>(IMethod method, THandler handler) where THandler : Delegate
    {
        _byName[method.FullName] = handler;
        _byType[typeof(THandler)] = _byType.ContainsKey(typeof(THandler)) ? null : handler;
    }

    /// <summary>Returns an invoker for generated clients, whose calls have the identity of an HTTP request.</summary>
    /// <param name="request">Supplies the caller and its connection. Its headers are not forwarded.</param>
    /// <param name="token">The bearer token of a signed-in user, or null.</param>
    public CallInvoker For(HttpContext request, string? token) => new NestedCallInvoker(this, request, token);

    /// <summary>
    /// Returns the handler of the method with these messages. It runs in the context of the outer call, so it must
    /// finish before that call does.
    /// </summary>
    public UnaryServerMethod<TRequest, TResponse> Unary<TRequest, TResponse>()
        where TRequest : class
        where TResponse : class => Find<UnaryServerMethod<TRequest, TResponse>>();

    /// <inheritdoc cref="Unary"/>
    public DuplexStreamingServerMethod<TRequest, TResponse> Duplex<TRequest, TResponse>()
        where TRequest : class
        where TResponse : class => Find<DuplexStreamingServerMethod<TRequest, TResponse>>();

    public THandler Find<THandler>(IMethod method) where THandler : Delegate => (THandler)_byName[method.FullName];

    private THandler Find<THandler>() where THandler : Delegate => _byType[typeof(THandler)] as THandler
        ?? throw new InvalidOperationException("Several methods have these messages; use the generated client.");
}
