using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Server.Configuration;
using KvStore.Server.Etcd;
using KvStore.Server.Etcd.Authentication;
using KvStore.Server.Etcd.Keys;
using KvStore.Server.Etcd.Locking;
using KvStore.Server.Etcd.Metrics;
using KvStore.Server.Etcd.Watches;
using KvStore.Server.EtcdGateway;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Metrics;
using KvStore.Server.Pipeline;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Api;

/// <summary>Creates the stages and the services of the etcd v3 API (docs/internals/etcd.md).</summary>
internal sealed class EtcdApi
{
    private readonly KvStoreServerOptions _options;
    private readonly KvNode _node;
    private readonly NodeAccess _access;
    private readonly DiskSpace _disk;
    private readonly CancellationToken _stopping;
    private readonly CallMetrics _metrics = new();
    private readonly EtcdKeyspaces _keyspaces;
    private readonly EtcdRevisions _revisions;
    private readonly AcknowledgedRevisions _acknowledged;
    private readonly EtcdHeaders _headers;
    private readonly EtcdAlarms _alarms;
    private readonly EtcdMembers _members;

    /// <param name="stopping">Cancelled when the server stops.</param>
    public EtcdApi(KvStoreServerOptions options, KvNode node, RangeResolver ranges, Router router, NodeAccess access,
        DiskSpace disk, ITimeSource time, CancellationToken stopping)
    {
        (_options, _node, _access, _disk, _stopping) = (options, node, access, disk, stopping);
        var (ports, timeouts) = (EtcdPortList.Parse(options.EtcdPorts)!, options.ToNodeOptions());
        _keyspaces = new EtcdKeyspaces(ranges, ports, access.Gate);
        _revisions = new EtcdRevisions(node, time);
        _acknowledged = new AcknowledgedRevisions(node);
        _headers = new EtcdHeaders(node, _acknowledged, access.Gate);
        _alarms = new EtcdAlarms(node, ranges, router, _revisions, disk);
        _members = new EtcdMembers(node, ranges, ports);
        Calls = new EtcdCalls(_metrics);
        Callers = new EtcdCallers(access.Gate, access.Callers, access.EtcdTokens, _keyspaces);
        RequireLeader =
            new RequireLeaderCheck(node, _keyspaces, timeouts.ElectionTimeoutMax, timeouts.WatchLeaderlessMax);
        WatchAuthentication = new WatchAuthentication(access.Gate, _keyspaces, _headers);
        Relay = new EtcdRelay(node, router, _keyspaces, _acknowledged, access.Gate, stopping);
    }

    public EtcdCalls Calls { get; }

    public EtcdCallers Callers { get; }

    public RequireLeaderCheck RequireLeader { get; }

    public WatchAuthentication WatchAuthentication { get; }

    public EtcdRelay Relay { get; }

    public void AddServices(ServiceTable table, Router router, CallRecorder recorder, ITimeSource time)
    {
        var (native, gate) = (table.Nested, _access.Gate);
        // Lock and Election are built on the other etcd services.
        var watches = new KeyWatches(table.Nested);
        var queues = new LockWaiterQueues(table.Nested, watches);
        var passwords = new EtcdPasswords(gate, _access.Passwords, _access.EtcdTokens, native, _options.EtcdBcryptCost);
        table.Add(EtcdMethodTable.Kv, new(native, _keyspaces, _headers, _acknowledged,
            new LeasedPutAuthorizer(_access.Leases), _options.ValueBytesMax));
        table.Add(EtcdMethodTable.Lease, new(native, _keyspaces, _revisions, _headers));
        table.Add(EtcdMethodTable.Watch,
            new(_node.Watches, _keyspaces, _revisions, _headers, RequireLeader, _access.ForWatches, _stopping));
        table.Add(EtcdMethodTable.Maintenance, new(_keyspaces, _headers,
            new EtcdStatus(_node, _keyspaces, _revisions, _headers, Relay, _alarms), _alarms,
            new EtcdHashes(_keyspaces, _headers, native), new EtcdLeadership(_node),
            new EtcdSnapshots(_node.Reads, _keyspaces, _headers, native, gate, _access.EtcdAccounts),
            new ManualAlarms(_node.Keyspaces, gate, time)));
        table.Add(EtcdMethodTable.Cluster,
            new(_keyspaces, _headers, _members, new MemberRemoval(_node, native, router)));
        table.Add(EtcdMethodTable.Auth, new(_keyspaces, _headers, gate, _access.EtcdAccounts, passwords));
        table.Add(EtcdMethodTable.Lock, new(queues, _keyspaces, recorder));
        table.Add(EtcdMethodTable.Election, new(queues, watches));
    }

    /// <summary>Serves the etcd methods as JSON over HTTP.</summary>
    public JsonGateway CreateGateway(ServiceTable table, EarlyAuthenticator authenticator) => new(
        table.ServeThrough(new GatewayMethods(new GatewayAdmission(authenticator, _options.ValueBytesMax))),
        new EtcdProbes(_node, _keyspaces, _alarms, new Health.TrafficProbe(_node, _options)),
        new EtcdMetrics(_node, _keyspaces, _revisions, _alarms, _disk, _metrics));
}
