using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Server.Access;
using KvStore.Server.Backups;
using KvStore.Server.Configuration;
using KvStore.Server.Etcd;
using KvStore.Server.Grpc;
using KvStore.Server.Http;
using KvStore.Server.Keys;
using KvStore.Server.Keyspaces;
using KvStore.Server.Leases;
using KvStore.Server.Locks;
using KvStore.Server.Membership;
using KvStore.Server.Memory;
using KvStore.Server.Metrics;
using KvStore.Server.Migration;
using KvStore.Server.Ranges;
using KvStore.Server.Requests;
using KvStore.Server.Routes;
using KvStore.Server.Session;
using KvStore.Server.Telemetry;
using KvStore.Server.Watches;
using Microsoft.AspNetCore.Builder;

namespace KvStore.Server;

/// <summary>Creates the gRPC services of the client port and wraps them in authorization and tracing.</summary>
internal sealed class ClientApi(
    KvStoreServerOptions options, KvNode node, RangeResolver ranges, Router router, NodeAccess access,
    OperationCounts operations, CallRecorder calls, ITimeSource time)
{
    private readonly OpenStreams _streams = new();
    private readonly KeyspaceNames _keyspaces = new(node);
    /// <summary>The handlers with authorization and metrics, on which the etcd and HTTP APIs are built.</summary>
    private readonly InProcessServiceRegistry _counted = new();
    private readonly LowMemoryCallLimiter _whenFull = new(node.Memory, node.MemoryPlan.CallsWhenFull);
    private readonly WatchService _watches =
        new(node, ranges, options.ToNodeOptions().WatchBookmarkInterval, access.ForWatches, router);

    /// <summary>The same services for callers within the process. It is filled by <see cref="Create"/>.</summary>
    public InProcessServiceRegistry Local { get; } = new();

    public void MapTo(WebApplication web, IEnumerable<ServerServiceDefinition> reports, MetricReader metrics,
        DiskSpace disk)
    {
        var (services, etcd) = Create(reports, disk, web.Lifetime.ApplicationStopping);
        web.Use(CallMemory.Attach(new MemoryBudget(node.MemoryPlan.LimitBytes, node.Memory, time), etcd.Authenticator,
            RequestLimits.MessageBytesMax(options)));
        var served = new InProcessServiceRegistry();
        foreach (var service in services) web.MapGrpcService(_streams.Count(served.Add(service)));
        var backend = new HttpBackend(served, _counted, _whenFull, access.Gate, access.Running, ranges,
            web.Lifetime.ApplicationStopping);
        web.Use(new HttpApi(options, access.Callers, backend).Intercept);
        etcd.Gateway.MapTo(web, metrics, access.Metrics);
        web.MapGrpcHealthChecksService().Add(_streams.Count);
    }

    /// <summary>Creates the native and the etcd services, which need no web host. It is called once.</summary>
    /// <param name="reports">The services that report on this node, and that a caller can address to any node.</param>
    public (List<ServerServiceDefinition> Services, EtcdApi Etcd) Create(
        IEnumerable<ServerServiceDefinition> reports, DiskSpace disk, CancellationToken stopping)
    {
        List<ServerServiceDefinition> services = [];
        foreach (var service in Services(reports))
        {
            var traced = _counted.Add(TracedCalls.Wrap(Local.Add(Guarded(service)), _keyspaces, operations));
            services.Add(_whenFull.Wrap(StreamShutdownBinder.Wrap(traced, stopping)));
        }
        // The watch service and the health service close their streams themselves.
        services.Add(_whenFull.Wrap(_counted.Add(Local.Add(Guarded(Protocol.V1.Watch.BindService(_watches))))));
        var etcd = new EtcdApi(options, node, ranges, router, access, _counted, _whenFull, disk, calls, time, stopping);
        return ([.. services.Select(BudgetedResponses.Wrap), .. etcd.Services], etcd);
    }

    public void CloseWatches() => _watches.Close();

    /// <summary>Completes when all streams have closed, or after the timeout.</summary>
    public Task StreamsEndedAsync(TimeSpan timeout) => _streams.EndedAsync(timeout);

    private IEnumerable<ServerServiceDefinition> Services(IEnumerable<ServerServiceDefinition> reports)
    {
        var limits = new RequestLimits(options, node);
        var kv = new KvService(node, ranges, router, limits, calls, access.Gate, time);
        var counts = new SessionCounts(operations, calls);
        var sessions = new SessionService(node, ranges, kv, limits, _keyspaces, counts, access.Gate, time);
        var locks = new LockRequests(node, router, access.Claims, calls, time);
        var renewals = new GroupRenewals(node, access.Claims, time);
        var cluster = new ClusterService(node, ranges, router, options, time);
        return
        [
            SessionBinding.Bind(kv, sessions),
            Protocol.V1.Locking.Lock.BindService(new LockService(locks, access.Gate)),
            Protocol.V1.Locking.Election.BindService(
                new ElectionService(locks, options.ToNodeOptions().WatchLeaderlessMax)),
            Protocol.V1.Lease.BindService(
                new LeaseService(node, ranges, router, limits, access.Leases, renewals, time)),
            Protocol.V1.Backup.BindService(new BackupService(node, ranges, router, time)),
            NamedNodeCalls.Wrap(Protocol.V1.Cluster.BindService(cluster), node.Id, router),
            .. reports.Select(service => NamedNodeCalls.Wrap(service, node.Id, router)),
            Protocol.V1.Members.BindService(new MembersService(node, router, time)),
            Protocol.V1.Ranges.BindService(new RangesService(node, ranges, router, time)),
            Protocol.V1.Keyspaces.BindService(new KeyspacesService(node, ranges, router, time)),
            Protocol.V1.Migration.BindService(new MigrationService(node, ranges, limits, time)),
            Protocol.V1.Recovery.BindService(new RecoveryService(node, time)),
            Protocol.V1.Users.BindService(access.Users),
            .. Reflection.Services(),
        ];
    }

    private ServerServiceDefinition Guarded(ServerServiceDefinition service) =>
        InvalidCallFilter.Wrap(ClusterIdCheck.Wrap(access.Calls.Wrap(service), node.ClusterId));
}
