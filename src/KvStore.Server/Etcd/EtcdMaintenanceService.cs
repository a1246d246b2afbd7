using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Raft;

namespace KvStore.Server.Etcd;

/// <summary>Implements etcdserverpb.Maintenance.</summary>
internal sealed class EtcdMaintenanceService(EtcdKeyspaces keyspaces, EtcdHeaders headers, EtcdStatus status,
    EtcdAlarms alarms, EtcdHashes hashes, EtcdLeadership leadership, EtcdSnapshots snapshots,
    ManualAlarms manualAlarms) : Maintenance.MaintenanceBase
{
    public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
        status.ReadAsync(request, context);

    /// <summary>Deactivating an alarm always succeeds, but an alarm whose cause persists stays active.</summary>
    public override async Task<AlarmResponse> Alarm(AlarmRequest request, ServerCallContext context)
    {
        var keyspace = keyspaces.Of(context);
        var found = await manualAlarms.ServeAsync(request, keyspace, context).ConfigureAwait(false);
        if (request.Action != AlarmRequest.Types.AlarmAction.Activate)
        {
            var active = await alarms.ServeAsync(request, keyspace, context).ConfigureAwait(false);
            if (request.Action == AlarmRequest.Types.AlarmAction.Get)
                found = found.Union(active)
                    .Where(alarm => request.Alarm == AlarmType.None || alarm.Alarm == request.Alarm);
        }
        return new AlarmResponse { Header = headers.Of(keyspace), Alarms = { found } };
    }

    /// <summary>The engine reclaims space in the background, so there is nothing to defragment.</summary>
    public override Task<DefragmentResponse> Defragment(DefragmentRequest request, ServerCallContext context) =>
        Task.FromResult(new DefragmentResponse { Header = headers.Of(keyspaces.Of(context)) });

    public override async Task<HashResponse> Hash(HashRequest request, ServerCallContext context)
    {
        var newest = await hashes.ComputeAsync(revision: 0, context).ConfigureAwait(false);
        return new HashResponse { Header = newest.Header, Hash = newest.Hash };
    }

    public override Task<HashKVResponse> HashKV(HashKVRequest request, ServerCallContext context) =>
        hashes.ComputeAsync(request.Revision, context);

    public override async Task<MoveLeaderResponse> MoveLeader(MoveLeaderRequest request, ServerCallContext context)
    {
        var keyspace = keyspaces.Of(context);
        await leadership.MoveAsync(keyspace.Group, new NodeId(request.TargetID), context.CancellationToken)
            .ConfigureAwait(false);
        return new MoveLeaderResponse { Header = headers.Of(keyspace) };
    }

    public override Task Snapshot(SnapshotRequest request, IServerStreamWriter<SnapshotResponse> responseStream,
        ServerCallContext context) => snapshots.SendAsync(responseStream, context);

    public override Task<DowngradeResponse> Downgrade(DowngradeRequest request, ServerCallContext context) =>
        throw UnsupportedCallErrors.Because("nodes can be downgraded until 'kvctl cluster upgrade' has been run",
            context);
}
