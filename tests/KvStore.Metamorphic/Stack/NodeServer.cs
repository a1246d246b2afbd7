using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Server;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Grpc;
using KvStore.Server.Metrics;
using KvStore.Server.Routes;
using KvStore.Server.RateLimits;
using KvStore.Server.Telemetry;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Metamorphic.Stack;

/// <summary>The real services of a node's client port. Their messages are bytes, as on the wire.</summary>
internal sealed class NodeServer : ServiceBinderBase, IDisposable
{
    private readonly InProcessServiceRegistry _handlers = new();
    private readonly CancellationTokenSource _stopped = new();
    private readonly Router _router;
    private readonly NodeAccess _access;

    public NodeServer(KvNode node, ITimeSource clock, VirtualTime time)
    {
        var (options, ranges) = (new KvStoreServerOptions(), new RangeResolver(node));
        _router = new Router(node, clock, tls: null, static _ => false) { Timers = time };
        _access = new NodeAccess(node, ranges, _router, options, clock, new UserRateLimiter(clock), audit: null, time);
        var api = new ClientApi(options, node, ranges, _router, _access, new OperationCounts(),
            new CallRecorder(new SlowCalls(NullLogger.Instance), clock), clock);
        var disk = new DiskSpace(static () => long.MaxValue, Reserve: 0);
        foreach (var service in api.Create(reports: [], disk, CancellationToken.None).Services)
            service.BindService(this);
        Stopped = _stopped.Token;
        Invoker = _handlers.For(new DefaultHttpContext { RequestAborted = Stopped }, token: null);
    }

    /// <summary>Takes the methods of <see cref="Wire.Raw"/>.</summary>
    public CallInvoker Invoker { get; }

    public CancellationToken Stopped { get; }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) =>
        _handlers.AddMethod(Wire.Raw(method), async (byte[] request, ServerCallContext context) =>
            method.ResponseMarshaller.Encode(await handler!(method.RequestMarshaller.Decode(request), context)));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        _handlers.AddMethod(Wire.Raw(method),
            (byte[] request, IServerStreamWriter<byte[]> responses, ServerCallContext context) =>
                handler!(method.RequestMarshaller.Decode(request),
                    new EncodingWriter<TResponse>(responses, method.ResponseMarshaller), context));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        _handlers.AddMethod(Wire.Raw(method),
            (IAsyncStreamReader<byte[]> requests, IServerStreamWriter<byte[]> responses, ServerCallContext context) =>
                handler!(new DecodingReader<TRequest>(requests, method.RequestMarshaller, static read => read),
                    new EncodingWriter<TResponse>(responses, method.ResponseMarshaller), context));

    /// <summary>Cancels all calls.</summary>
    public void Dispose()
    {
        _stopped.Cancel();
        _access.Dispose();
        _router.Dispose();
    }
}
