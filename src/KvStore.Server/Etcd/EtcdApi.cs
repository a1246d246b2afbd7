using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Etcd.Authentication;
using KvStore.Server.Etcd.Gateway;
using KvStore.Server.Etcd.Keys;
using KvStore.Server.Etcd.Leases;
using KvStore.Server.Etcd.Locking;
using KvStore.Server.Etcd.Metrics;
using KvStore.Server.Etcd.Watches;
using KvStore.Server.Grpc;
using KvStore.Server.Memory;
using KvStore.Server.Metrics;
using KvStore.Server.Routes;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Etcd;

/// <summary>Creates the services of the etcd v3 API (docs/internals/etcd.md).</summary>
internal sealed class EtcdApi
{
    /// <param name="native">The native handlers with their authorization, all registered already.</param>
    /// <param name="stopping">Cancelled when the server stops.</param>
    public EtcdApi(KvStoreServerOptions options, KvNode node, RangeResolver ranges, Router router, NodeAccess access,
        InProcessServiceRegistry native, LowMemoryCallLimiter whenFull, DiskSpace disk, CallRecorder recorder,
        ITimeSource time,
        CancellationToken stopping)
    {
        var ports = EtcdPortList.Parse(options.EtcdPorts)!;
        var keyspaces = new EtcdKeyspaces(ranges, ports, access.Gate);
        var revisions = new EtcdRevisions(node);
        var headers = new EtcdHeaders(node, revisions, access.Gate);
        var relay = new EtcdRelay(node, router, keyspaces, access.Gate, stopping);
        var alarms = new EtcdAlarms(node, ranges, router, revisions, disk);
        var status = new EtcdStatus(node, keyspaces, revisions, headers, relay, alarms);
        // Lock and Election are built on the services that are registered here.
        var inner = new InProcessServiceRegistry();
        var watches = new KeyWatches(inner);
        var queues = new LockWaiterQueues(inner, watches);
        var maintenance = new EtcdMaintenanceService(keyspaces, headers, status, alarms,
            new EtcdHashes(keyspaces, headers, native), new EtcdLeadership(node),
            new EtcdSnapshots(node, keyspaces, headers, native, access.Gate, access.EtcdAccounts),
            new ManualAlarms(node, access.Gate, time));
        var callers = new EtcdCallers(access.Gate, access.Callers, access.EtcdTokens, keyspaces);
        var passwords =
            new EtcdPasswords(access.Gate, access.Passwords, access.EtcdTokens, native, options.EtcdBcryptCost);
        var timeouts = options.ToNodeOptions();
        var leader = new RequireLeaderCheck(node, keyspaces, timeouts.ElectionTimeoutMax, timeouts.WatchLeaderlessMax);
        inner.Add(access.Calls.Wrap(relay.WrapStreams(Watch.BindService(
            new EtcdWatchService(node, keyspaces, revisions, headers, leader, access.ForWatches, stopping)))));
        // A service needs no authorization of its own if it reaches data only through the native handlers, which check
        // permissions.
        ServerServiceDefinition[] services =
        [
            inner.Add(relay.Wrap(KV.BindService(
                new EtcdKvService(native, keyspaces, headers, new LeasedPutAuthorizer(access.Leases),
                options.ValueBytesMax)))),
            inner.Add(relay.Wrap(Lease.BindService(new EtcdLeaseService(native, keyspaces, revisions, headers)))),
            Watch.BindService(new WatchAuthentication(inner, access.Gate, keyspaces, headers)),
            access.Calls.Wrap(relay.WrapStreams(Maintenance.BindService(maintenance))),
            Cluster.BindService(new EtcdClusterService(keyspaces, headers, new EtcdMembers(node, ranges, ports),
                new MemberRemoval(node, native, router))),
            Auth.BindService(new EtcdAuthService(keyspaces, headers, access.Gate, access.EtcdAccounts, passwords)),
            KvStore.Etcd.V3.Locking.Lock.BindService(new EtcdLockService(queues, keyspaces, recorder)),
            KvStore.Etcd.V3.Locking.Election.BindService(new EtcdElectionService(queues, watches)),
        ];
        var calls = new CallMetrics();
        Services =
        [
            .. services.Select(whenFull.Wrap).Select(BudgetedResponses.Wrap).Select(service => EtcdCalls.Wrap(
                StreamShutdownBinder.Wrap(InvalidCallFilter.Wrap(service), stopping), callers, leader, calls)),
        ];
        Authenticator = new EarlyAuthenticator(access.Gate, access.Callers, callers);
        var methods = new GatewayMethods(Services, new GatewayAdmission(Authenticator, options.ValueBytesMax));
        Gateway = new JsonGateway(methods, new EtcdProbes(node, keyspaces, alarms),
            new EtcdMetrics(node, keyspaces, revisions, alarms, disk, calls));
    }

    /// <summary>Authenticates the callers of both the native and the etcd services.</summary>
    public EarlyAuthenticator Authenticator { get; }

    /// <summary>The same services as JSON over HTTP.</summary>
    public JsonGateway Gateway { get; }

    /// <summary>The services, complete with authorization and etcd's errors.</summary>
    public IReadOnlyList<ServerServiceDefinition> Services { get; }
}
