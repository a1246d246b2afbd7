using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Api;
using KvStore.Server.Configuration;
using KvStore.Server.Forwarding;
using KvStore.Server.Methods;
using KvStore.Server.Metrics;
using KvStore.Server.Overload;
using KvStore.Server.Pipeline;
using KvStore.Server.RateLimits;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Metamorphic.Stack;

/// <summary>
/// Hosts the real gRPC services of a node's client port in process. Requests and responses are passed as serialized
/// bytes, as on the wire.
/// </summary>
internal sealed class NodeServer : IApiTransport, IDisposable
{
    private const int Port = 2379;

    private readonly NestedCalls _handlers = new();
    private readonly CancellationTokenSource _stopped = new();
    private readonly Router _router;
    private readonly NodeAccess _access;
    private readonly ClientApi _api;

    /// <param name="channels">Returns the channel on which calls are forwarded to a node through a relay.</param>
    /// <param name="etcdKeyspace">The keyspace of the etcd API on this port, or null for the default.</param>
    public NodeServer(KvNode node, ITimeSource clock, TimeProvider time,
        Func<NodeId, NodeId, ChannelBase>? channels = null, string? etcdKeyspace = null)
    {
        var (options, ranges) = (new KvStoreServerOptions(), new RangeResolver(node));
        if (etcdKeyspace is not null) options = options with { EtcdPorts = $"{etcdKeyspace}={Port}" };
        _router = new Router(node, clock, tls: null, static _ => false) { Timers = time, Channels = channels };
        _access = new NodeAccess(node, ranges, _router, options, clock, new UserRateLimiter(clock), audit: null, time);
        var disk = new DiskSpace(static () => long.MaxValue, Reserve: 0);
        Admission = AdmissionController.For(node, clock, time);
        _api = new ClientApi(options, node, ranges, _router, _access, Admission, new OperationCounts(),
            new CallRecorder(new SlowCalls(NullLogger.Instance), clock), reports: null, disk, clock,
            CancellationToken.None);
        // A seed must take the same course on every machine.
        _api.Budget.Reads = new(cores: 2, time);
        _api.Services.ServeThrough(this);
        if (channels is not null) node.Forwarder.Start(_api.CreateFrameServer(clock));
        Stopped = _stopped.Token;
        Invoker = _handlers.For(new Connection(Stopped));
    }

    /// <summary>
    /// Invokes the services in process. Callers must pass the byte-array method descriptors that <see cref="Wire.Raw"/>
    /// returns.
    /// </summary>
    public CallInvoker Invoker { get; }

    public CancellationToken Stopped { get; }

    public AdmissionController Admission { get; }

    /// <summary>Returns a handler whose requests reach the HTTP API in process.</summary>
    public HttpMessageHandler OpenHttp() => new MemoryHttpHandler(
        _api.ServeHttpApi(static _ => throw new ViolationException("the path is outside the HTTP API")));

    /// <summary>A client of the HTTP API that lasts as long as this server.</summary>
    public HttpMessageInvoker Http => field ??= new(OpenHttp());

    public ForwardedCallCounts Forwarded => _router.Counts;

    public void Add<TRequest, TResponse>(ApiMethod method, Method<TRequest, TResponse> wire,
        CallHandler<TRequest, TResponse> handler)
        where TRequest : class
        where TResponse : class => _handlers.Add<byte[], byte[]>(method, async call =>
    {
        var (requests, responses) = (wire.RequestMarshaller, wire.ResponseMarshaller);
        var response = await handler(new(call.Context, call.Request is null ? null : requests.Decode(call.Request),
            call.Requests is null ? null : new DecodingReader<TRequest>(call.Requests, requests, static read => read),
            call.Responses is null ? null : new EncodingWriter<TResponse>(call.Responses, responses)));
        if (call.Context.Request.Refusal is { } refusal) throw refusal;
        return response is null ? null : responses.Encode(response);
    });

    /// <summary>Passes a call through the whole request pipeline.</summary>
    public Task<byte[]?> ServeAsync(ApiCall<byte[], byte[]> call) =>
        _handlers.Find<byte[], byte[]>(call.Context.Method)(call);

    /// <summary>Cancels all calls.</summary>
    public void Dispose()
    {
        _stopped.Cancel();
        _api.Dispose();
        Admission.Dispose();
        _access.Dispose();
        _router.Dispose();
    }

    private sealed class Connection(CancellationToken stopped) : IncomingRequest
    {
        public override CancellationToken Aborted => stopped;

        public override int LocalPort => Port;

        public override string? Header(string name) => null;
    }
}
