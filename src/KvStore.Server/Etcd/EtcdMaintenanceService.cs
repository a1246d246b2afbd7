using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Server.Etcd;

/// <summary>Implements etcdserverpb.Maintenance.</summary>
internal sealed class EtcdMaintenanceService(EtcdStatus status) : Maintenance.MaintenanceBase
{
    public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
        status.ReadAsync(request, context);
}
