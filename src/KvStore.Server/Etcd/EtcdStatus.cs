using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Methods;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>Answers Maintenance.Status from the keyspace's replica, without a quorum round.</summary>
internal sealed class EtcdStatus(KvNode node, EtcdKeyspaces keyspaces, EtcdRevisions revisions, EtcdHeaders headers,
    EtcdRelay relay, EtcdAlarms alarms)
{
    /// <summary>
    /// The etcd version whose API is served. Kubernetes uses it to decide whether to send watch progress requests.
    /// </summary>
    public const string Version = "3.6.0";

    public async Task<StatusResponse> ReadAsync(StatusRequest request, RequestContext context)
    {
        var status = (await relay.ServeAsync<StatusRequest, StatusResponse>(
            MethodTable.Of<StatusRequest, StatusResponse>(), new(context, request),
            _ => Task.FromResult<StatusResponse?>(Read(keyspaces.Of(context)))).ConfigureAwait(false))!;
        // Report this node's id even for a relayed call, because clients find the leader's endpoint by comparing the
        // member id with the leader id.
        status.Header.MemberId = node.Id.Value;
        var keyspace = keyspaces.Of(context);
        status.Header.Revision = Math.Max(status.Header.Revision, headers.Of(keyspace).Revision);
        // A caller without permission gets zeros instead of an error, because clients use this call to check the
        // version and the leader of any endpoint.
        if (!headers.MayInspect(keyspace))
        {
            status.Header.Revision = status.DbSize = status.DbSizeInUse = status.DbSizeQuota = 0;
            status.RaftIndex = status.RaftAppliedIndex = 0;
        }

        return status;
    }

    private StatusResponse Read(EtcdKeyspace keyspace)
    {
        var store = revisions.StoreOf(keyspace);
        var replica = node.Status().Replicas.FirstOrDefault(replica => replica.Group == keyspace.Group)
            ?? throw new NodeException(NodeErrorCode.NotLeader, $"this node has no replica of group {keyspace.Group}");
        var status = new StatusResponse
        {
            Header = headers.Of(keyspace, (long)store.Revision.Value),
            Version = Version,
            StorageVersion = Version,
            // Compaction frees space by itself, so there is nothing that a defragmentation could gain.
            DbSize = store.RecordBytes,
            DbSizeInUse = store.RecordBytes,
            DbSizeQuota = alarms.QuotaOf(keyspace),
            Leader = replica.Leader.Value,
            RaftIndex = replica.Commit.Value,
            RaftTerm = replica.Term.Value,
            RaftAppliedIndex = replica.Applied.Value,
            DowngradeInfo = new DowngradeInfo(),
        };
        if (status.Leader == 0) status.Errors.Add(KvStore.Etcd.EtcdError.NoLeader.Status.Detail);
        ulong[] own = alarms.OfThisNode(keyspace).Contains(AlarmType.Nospace) ? [node.Id.Value] : [];
        status.Errors.Add(keyspace.RaisedAlarms.Union(own).Select(member => $"memberID:{member} alarm:NOSPACE "));
        if (replica.Alarm is { } alarm) status.Errors.Add(alarm);
        return status;
    }
}
