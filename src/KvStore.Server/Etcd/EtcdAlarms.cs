using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Keyspaces;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Metrics;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>
/// Derives etcd's alarms from the state of the keyspace's replicas. These alarms are not stored, so each one clears
/// automatically when its cause is gone. <see cref="ManualAlarms"/> handles the alarms that clients raise.
/// </summary>
internal sealed class EtcdAlarms(KvNode node, RangeResolver ranges, Router router, EtcdRevisions revisions,
    DiskSpace disk)
{
    /// <summary>
    /// The timeout for querying the other replicas, so that an unresponsive node cannot use up the timeout of a
    /// client's health check.
    /// </summary>
    private static readonly TimeSpan AskOthersFor = TimeSpan.FromSeconds(1);

    private readonly SpaceAlarms _space = node.SpaceAlarms;

    /// <summary>Returns the keyspace's quota in bytes, or 0 if it has none.</summary>
    public long QuotaOf(EtcdKeyspace keyspace) =>
        long.CreateSaturating(ranges.Map.Find(keyspace.Range.Keyspace)?.Quota?.Bytes ?? 0);

    /// <summary>Returns the alarms of this node's replica. A node without a replica has none.</summary>
    public IEnumerable<AlarmType> OfThisNode(EtcdKeyspace keyspace)
    {
        if (node.Status().Replicas.FirstOrDefault(replica => replica.Group == keyspace.Group) is not { } own)
            yield break;
        if (disk.Free() < disk.Reserve
            || (own.StoppedReason is null && (IsQuotaUsedUp(keyspace) || _space.IsAtLimit(keyspace.Range))))
            yield return AlarmType.Nospace;
        if (own.Alarm is not null) yield return AlarmType.Corrupt;
    }

    /// <summary>
    /// Returns the alarms that make this node unhealthy. As in etcd, one member's full disk counts on every member,
    /// because all of them refuse writes.
    /// </summary>
    public IEnumerable<AlarmType> AffectingThisNode(EtcdKeyspace keyspace) =>
        OfThisNode(keyspace).Union(
            keyspace.RaisedAlarms.Count > 0 || _space.IsAnyDiskFull(keyspace.Group) ? [AlarmType.Nospace] : []);

    /// <summary>
    /// Lists or disarms the alarms of all replicas that respond. A request from another node covers only this node's
    /// alarms.
    /// </summary>
    public async Task<IEnumerable<AlarmMember>> ServeAsync(AlarmRequest request, EtcdKeyspace keyspace,
        RequestContext context)
    {
        if (request is { Action: AlarmRequest.Types.AlarmAction.Deactivate, Alarm: AlarmType.Nospace })
            _space.Disarm(keyspace.Range);
        var own = OfThisNode(keyspace).Select(alarm => new AlarmMember { MemberID = node.Id.Value, Alarm = alarm });
        if (context.IsForwarded) return own;
        var others = await Task.WhenAll(
            from replica in ranges.Map.Find(keyspace.Group)?.Replicas ?? []
            where replica.Node != node.Id
            select AskAsync(replica.Node, request, keyspace, context)).ConfigureAwait(false);
        return own.Concat(others.SelectMany(alarms => alarms)).OrderBy(alarm => alarm.MemberID);
    }

    /// <summary>
    /// Whether at least 99% of the quota is used. The size seldom reaches the quota exactly, because writes that would
    /// exceed it are refused.
    /// </summary>
    private bool IsQuotaUsedUp(EtcdKeyspace keyspace) =>
        QuotaOf(keyspace) is > 0 and var quota && revisions.StoreOf(keyspace).Bytes >= quota - quota / 100;

    private async Task<IEnumerable<AlarmMember>> AskAsync(NodeId other, AlarmRequest request, EtcdKeyspace keyspace,
        RequestContext context)
    {
        var options = ForwardedHeaders.OptionsOf(context, EtcdKeyspaces.RelayHeader, keyspace.Name)
            .WithDeadline(Ambient.UtcNow + AskOthersFor);
        var response = await router.TryAskAsync(other,
            channel => new Maintenance.MaintenanceClient(channel).AlarmAsync(request, options)).ConfigureAwait(false);
        // The disk of a node that is down does not block writes, so that node has no alarm.
        return response?.Alarms ?? [];
    }
}
