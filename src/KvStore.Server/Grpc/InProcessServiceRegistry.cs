using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Grpc;

/// <summary>The handlers of the client port, with their authorization, for calls from within the process.</summary>
internal sealed class InProcessServiceRegistry : ServiceBinderBase
{
    private readonly Dictionary<string, Delegate> _handlers = [];

    /// <summary>Registers a service. All services are registered before the first call.</summary>
    public ServerServiceDefinition Add(ServerServiceDefinition service)
    {
        service.BindService(this);
        return service;
    }

    /// <summary>Returns an invoker whose calls have the identity of an HTTP request.</summary>
    /// <param name="request">Supplies the client certificate and the address. Its headers are not passed on.</param>
    /// <param name="token">The bearer token of a signed-in user, or null.</param>
    public CallInvoker For(HttpContext request, string? token) => new LocalCallInvoker(_handlers, request, token);

    /// <summary>Returns a handler that runs in the context of another gRPC call, and so for the same caller.</summary>
    /// <param name="service">The full name of the service, such as <c>kvstore.v1.Kv</c>.</param>
    public UnaryServerMethod<TRequest, TResponse> Unary<TRequest, TResponse>(string service, string method)
        where TRequest : class
        where TResponse : class => (UnaryServerMethod<TRequest, TResponse>)_handlers[$"/{service}/{method}"];

    /// <summary>Returns the handler of a method such as <c>/kvstore.v1.Kv/Get</c>.</summary>
    public Delegate this[string method] => _handlers[method];

    /// <inheritdoc cref="Unary"/>
    public DuplexStreamingServerMethod<TRequest, TResponse> Duplex<TRequest, TResponse>(string service, string method)
        where TRequest : class
        where TResponse : class => (DuplexStreamingServerMethod<TRequest, TResponse>)_handlers[$"/{service}/{method}"];

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) => _handlers[method.FullName] = handler!;

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) => _handlers[method.FullName] = handler!;

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) => _handlers[method.FullName] = handler!;
}
