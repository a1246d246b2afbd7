using System.Runtime.CompilerServices;
using Grpc.Core;

namespace KvStore.Server.Methods;

/// <summary>The declarations of all methods of one gRPC service.</summary>
/// <typeparam name="TService">The class that has the handlers.</typeparam>
internal sealed class ServiceMethods<TService> : ServiceBinderBase
{
    private readonly Dictionary<string, IMethod> _wires = [];

    /// <param name="describe">Gives a binder the service's methods, without handlers.</param>
    public ServiceMethods(ApiKind api, Action<ServiceBinderBase> describe, Rpc<TService>[] declared)
    {
        describe(this);
        if (_wires.Keys.Except(declared.Select(method => method.Name)).FirstOrDefault() is { } missing)
            throw new InvalidOperationException($"The method table lacks {_wires[missing].FullName}.");
        if (Array.Find(declared, method => method is { ServedBy: ServedBy.LockHome, LockOf: null }) is { } unnamed)
            throw new InvalidOperationException($"The method table does not say which lock {unnamed.Name} names.");
        Describe = describe;
        All =
        [
            .. from method in declared
               let wire = _wires[method.Name]
               select method with { Api = api, Wire = wire, IsStream = wire.Type != MethodType.Unary },
        ];
    }

    public Action<ServiceBinderBase> Describe { get; }

    public Rpc<TService>[] All { get; }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) => _wires[method.Name] = method;

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) => _wires[method.Name] = method;

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) => _wires[method.Name] = method;
}

/// <summary>The declaration of a gRPC method, which has the name of its handler.</summary>
internal sealed record Rpc<TService> : ApiMethod
{
    public Rpc(Func<TService, Delegate> handler, CallEffect effect, AccessRule access, TimeLimit limit,
        MemoryClass memory, ServedBy servedBy, [CallerArgumentExpression(nameof(handler))] string source = "")
        : base(source[(source.LastIndexOf('.') + 1)..], effect, access, limit, memory, servedBy) => HandlerIn = handler;

    public Func<TService, Delegate> HandlerIn { get; }
}
