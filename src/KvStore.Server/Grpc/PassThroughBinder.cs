using Grpc.Core;

namespace KvStore.Server.Grpc;

/// <summary>
/// Copies the methods of a service unchanged into another service definition. Subclasses wrap some of the methods.
/// </summary>
internal abstract class PassThroughBinder(ServerServiceDefinition.Builder builder) : ServiceBinderBase
{
    protected ServerServiceDefinition.Builder Builder => builder;

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) => builder.AddMethod(method, handler!);

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ClientStreamingServerMethod<TRequest, TResponse>? handler) => builder.AddMethod(method, handler!);

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) => builder.AddMethod(method, handler!);

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) => builder.AddMethod(method, handler!);
}
