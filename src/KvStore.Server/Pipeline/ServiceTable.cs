using Grpc.Core;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Pipeline;

/// <summary>Joins the declared methods with a node's handlers, and hands them out behind the pipeline.</summary>
internal sealed class ServiceTable(RequestPipeline pipeline) : ServiceBinderBase
{
    private readonly Dictionary<string, Delegate> _handlers = [];
    private readonly List<Action<IApiTransport>> _served = [];

    public NestedCalls Nested { get; } = new();

    public void Add<TService>(ServiceMethods<TService> methods, TService service)
    {
        foreach (var method in methods.All) _handlers[method.FullName] = method.HandlerIn(service);
        methods.Describe(this);
    }

    /// <summary>Gives the transport all methods, and returns it.</summary>
    public T ServeThrough<T>(T transport) where T : IApiTransport
    {
        foreach (var add in _served) add(transport);
        return transport;
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) => Add(method);

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) => Add(method);

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) => Add(method);

    private static async Task<TResponse?> WithoutResponse<TResponse>(Task stream) where TResponse : class
    {
        await stream.ConfigureAwait(false);
        return null;
    }

    private void Add<TRequest, TResponse>(Method<TRequest, TResponse> wire)
        where TRequest : class
        where TResponse : class
    {
        var method = MethodTable.Find(wire.FullName)!;
        // The table has replaced this generated method with one of other message types.
        if (method.Wire != wire) return;
        CallHandler<TRequest, TResponse> handler = _handlers[wire.FullName] switch
        {
            Func<TRequest, RequestContext, Task<TResponse>> unary => call => unary(call.Request!, call.Context)!,
            Func<TRequest, IServerStreamWriter<TResponse>, RequestContext, Task> stream =>
                call => WithoutResponse<TResponse>(stream(call.Request!, call.Responses!, call.Context)),
            Func<IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, RequestContext, Task> duplex =>
                call => WithoutResponse<TResponse>(duplex(call.Requests!, call.Responses!, call.Context)),
            _ => throw new InvalidOperationException($"The handler of {wire.FullName} has the wrong signature."),
        };
        Nested.Add(method, pipeline.ForNestedCalls(method, handler));
        var (marshalled, staged) =
            (pipeline.Marshal(method, MessageMarshallers.For(wire)), pipeline.ForClients(method, handler));
        _served.Add(transport => transport.Add(method, marshalled, staged));
    }
}
