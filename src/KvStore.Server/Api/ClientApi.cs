using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Server.Configuration;
using KvStore.Server.Connections;
using KvStore.Server.Diagnostics;
using KvStore.Server.Encryption;
using KvStore.Server.Forwarding;
using KvStore.Server.Frames;
using KvStore.Server.Grpc;
using KvStore.Server.Guards;
using KvStore.Server.Hosting;
using KvStore.Server.Http;
using KvStore.Server.Keys;
using KvStore.Server.Keyspaces;
using KvStore.Server.Leases;
using KvStore.Server.Locks;
using KvStore.Server.Membership;
using KvStore.Server.Memory;
using KvStore.Server.Methods;
using KvStore.Server.Metrics;
using KvStore.Server.Overload;
using KvStore.Server.Pipeline;
using KvStore.Server.RateLimits;
using KvStore.Server.Requests;
using KvStore.Server.Session;
using KvStore.Server.Telemetry;
using KvStore.Server.Watches;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Api;

/// <summary>Builds the request pipeline, and puts the services of all APIs behind it.</summary>
internal sealed class ClientApi : IDisposable
{
    private readonly OpenStreams _streams = new();
    private readonly KvStoreServerOptions _options;
    private readonly NodeAccess _access;
    private readonly RequestFailures _failures;
    private readonly MemoryBudget _budget;
    private readonly LargeResponses _largeResponses;
    private readonly WatchService _watches;
    private readonly EtcdApi _etcd;
    private readonly HttpBackend _http;

    /// <param name="reports">The services that report on this node.</param>
    /// <param name="stopping">Cancelled when the server stops.</param>
    public ClientApi(KvStoreServerOptions options, KvNode node, RangeResolver ranges, Router router, NodeAccess access,
        AdmissionController admission, OperationCounts operations, CallRecorder calls,
        (MonitoringService, DiagnosticsService)? reports, DiskSpace disk, ITimeSource time, CancellationToken stopping,
        NodeEncryption? encryption = null, ILogger? schedulerLog = null)
    {
        (_options, _access, _failures) = (options, access, node.RequestFailures);
        var keyspaces = new KeyspaceNames(node);
        _budget = new MemoryBudget(node.MemoryPlan, node.Memory, time);
        _etcd = new EtcdApi(options, node, ranges, router, access, disk, time, stopping);
        _largeResponses = new LargeResponses(router.Timers);
        Pipeline = new RequestPipeline(
            _largeResponses,
            new ExcessConnectionCheck(node.Id),
            _streams,
            _etcd.Calls,
            new ClusterIdCheck(Convert.ToHexStringLower(node.ClusterId.Span), () => node.Map),
            new MinimumVersionStage(() => node.Map),
            new CallerStage(access.Gate, access.Callers, _etcd.Callers),
            new ThrottledRequests(access.Gate),
            // The stages of the etcd API already need the keyspace.
            new DenialStage(node, ranges, ApiKind.Etcd),
            _etcd.RequireLeader,
            new StreamShutdown(stopping),
            new LowMemoryCallLimiter(node.Memory, node.MemoryPlan.CallsWhenFull),
            new CountedCalls(node.Memory),
            // Its pauses must not count as running work.
            new BulkCalls(new BulkThrottle(node.Admission, time, Ambient.Delay)),
            new AdmissionStage(admission),
            new TracedCalls(keyspaces, operations),
            new DeadlineStage(router.Timers),
            new BudgetedResponses(_budget),
            _etcd.WatchAuthentication,
            access.Calls,
            new AbandonedChanges(Ambient.Delay),
            new DenialStage(node, ranges, ApiKind.Native),
            new ForwardingStage(node, router, _etcd.Relay));

        var limits = new RequestLimits(options, node);
        var kv = new KvService(node, ranges, router, limits, calls, access.Gate, time);
        var locks = new LockRequests(node.Locks, new LockHandOvers(node, time), access.Claims, calls, time);
        var renewals = new GroupRenewals(node.Groups, node.Writes, access.Claims, time);
        var cluster = new ClusterService(node, ranges, router, options, encryption, time);
        var timeouts = options.ToNodeOptions();
        _watches = new WatchService(node.Watches, ranges, timeouts.WatchBookmarkInterval, access.ForWatches, router);
        var sessions = new SessionService(node, ranges, kv, limits, keyspaces, new SessionCounts(operations, calls),
            access.Gate, admission, time);
        var reflection = new Reflection();
        Services = new ServiceTable(Pipeline);
        Services.Add(NativeMethodTable.Kv, (kv, sessions));
        Services.Add(NativeMethodTable.Watch, _watches);
        Services.Add(NativeMethodTable.Lock, new(locks, access.Gate));
        Services.Add(NativeMethodTable.Election, new(locks, timeouts.WatchLeaderlessMax));
        Services.Add(NativeMethodTable.Lease, new(node, ranges, router, limits, access.Leases, renewals, time));
        Services.Add(NativeMethodTable.Backup, new(node, ranges, router, time));
        Services.Add(NativeMethodTable.Standby, new(node.Standby, time));
        Services.Add(NativeMethodTable.Cluster, cluster);
        Services.Add(NativeMethodTable.Members, new(node, time));
        Services.Add(NativeMethodTable.Ranges, new(node, ranges, router, time));
        Services.Add(NativeMethodTable.Keyspaces, new(node, ranges, time));
        Services.Add(NativeMethodTable.Indexes, new(node, access.Gate, time));
        Services.Add(NativeMethodTable.Migration, new(node.Writes, ranges, limits, access.Gate, time));
        Services.Add(NativeMethodTable.Recovery, new(node, time));
        Services.Add(NativeMethodTable.Users, access.Users);
        Services.Add(NativeMethodTable.Reflection, reflection);
        Services.Add(NativeMethodTable.AlphaReflection, reflection);
        if (reports is var (monitoring, diagnostics))
        {
            Services.Add(NativeMethodTable.Monitoring, monitoring);
            Services.Add(NativeMethodTable.Diagnostics, diagnostics);
        }

        _etcd.AddServices(Services, router, calls, time);
        _http = new HttpBackend(Nested,
            new RequestClients(node, () => cluster.DescribeMap(authority: null), schedulerLog),
            access.Gate, access.Running, ranges, admission, stopping);
    }

    public RequestPipeline Pipeline { get; }

    public ServiceTable Services { get; }

    public MemoryBudget Budget => _budget;

    public NestedCalls Nested => Services.Nested;

    private EarlyAuthenticator Authenticator => new(_access.Gate, _access.Callers, _etcd.Callers);

    /// <summary>The middleware that puts every request under the budget, and serves those of the HTTP API.</summary>
    public RequestDelegate ServeHttpApi(RequestDelegate next) =>
        HttpExchange.Attach(_budget, Authenticator, RequestLimits.MessageBytesMax(_options), _failures)(
            CreateHttpApi().Intercept(next));

    public HttpApi CreateHttpApi() => new(_options, Pipeline, _http);

    public void MapTo(WebApplication web, MetricReader metrics)
    {
        web.Use(ReusedHttp2Streams.Repair);
        // The HTTP API matches its own routes, so its requests skip the web server's routing.
        web.Use(ServeHttpApi);
        web.UseRouting();
        web.MapGrpcService(Services.ServeThrough(new GrpcTransport()).Build());
        _etcd.CreateGateway(Services, Authenticator).MapTo(web, metrics, _access.Metrics);
        web.MapGrpcHealthChecksService().Add(_streams.Count);
    }

    /// <summary>Returns the handlers for the calls that other nodes forward in peer frames.</summary>
    public FrameCallServer CreateFrameServer(ITimeSource time) =>
        Services.ServeThrough(new FrameCallServer(_budget, _streams, _largeResponses, time, _failures));

    public void CloseWatches() => _watches.Close();

    /// <summary>Completes when all streams have closed, or after the timeout.</summary>
    public Task StreamsEndedAsync(TimeSpan timeout) => _streams.EndedAsync(timeout);

    public void Dispose() => _http.Clients.Dispose();
}
