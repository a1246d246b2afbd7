using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Grpc;
using KvStore.Server.Routes;

namespace KvStore.Server.Etcd;

/// <summary>Creates the services of the etcd v3 API (docs/internals/etcd.md).</summary>
internal sealed class EtcdApi
{
    /// <param name="native">The native handlers with their authorization, all registered already.</param>
    /// <param name="stopping">Cancelled when the server stops.</param>
    public EtcdApi(KvStoreServerOptions options, KvNode node, RangeResolver ranges, Router router, NodeAccess access,
        LocalServices native, CancellationToken stopping)
    {
        var keyspaces = new EtcdKeyspaces(ranges);
        var revisions = new EtcdRevisions(node);
        var headers = new EtcdHeaders(node, revisions);
        var relay = new EtcdRelay(node, router, keyspaces, stopping);
        var status = new EtcdStatus(node, keyspaces, revisions, headers, relay);
        // Lock and Election are built on the services that are registered here.
        var inner = new LocalServices();
        // A service needs no guard of its own if it reaches data only through the guarded native handlers.
        ServerServiceDefinition[] services =
        [
            access.Calls.Wrap(Maintenance.BindService(new EtcdMaintenanceService(status))),
        ];
        Services =
        [
            .. services.Select(service =>
                EtcdCalls.Wrap(StreamsEndWithServer.Wrap(UnservableCalls.Wrap(service), stopping), access)),
        ];
    }

    /// <summary>The services, complete with authorization and etcd's errors.</summary>
    public IReadOnlyList<ServerServiceDefinition> Services { get; }
}
