using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Node.Reports;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.Shared.Versions;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using ClusterMap = KvStore.StateMachine.Placement.ClusterMap;
using KeyspaceDescriptor = KvStore.StateMachine.Placement.KeyspaceDescriptor;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Keyspaces;

/// <summary>
/// Implements kvstore.v1.Keyspaces. The meta group's leader serves the changes, because it has the newest map.
/// </summary>
internal sealed class KeyspacesService(KvNode node, RangeResolver ranges, ITimeSource time)
{
    /// <summary>How long a call waits for the end of a drop, or for the statistics of a group.</summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);

    private readonly KeyspaceOperations _keyspaces = node.Keyspaces;
    private readonly ResponsiveGroups _groups = new(node, time);

    public async Task<V1.KeyspaceDescriptor> Create(CreateKeyspaceRequest request, RequestContext context) =>
        KeyspaceMessages.ToProto(await CreateAsync(request, context).ConfigureAwait(false));

    public async Task<ListKeyspacesResponse> List(ListKeyspacesRequest request, RequestContext context)
    {
        var map = request.AllowStale ? ranges.Map
            : (await node.Maps.ReadAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false)).Map;
        var reports = await node.RangeReports.ReadAsync(WaitUntil(context)).ConfigureAwait(false);
        var listed = map.Keyspaces.Where(keyspace => !keyspace.Id.IsIndex)
            .OrderBy(keyspace => keyspace.Name, StringComparer.Ordinal);
        return new ListKeyspacesResponse { Keyspaces = { listed.Select(each => StatusOf(each, map, reports)) } };
    }

    public async Task<DescribeKeyspaceResponse> Describe(DescribeKeyspaceRequest request, RequestContext context)
    {
        var (name, deadline) = (RangeResolver.OrDefault(request.Name), CallTimeLimit.Deadline(context, time));
        if (request.IdentityOnly)
            return await node.KeyspaceIdentities.ReadAsync(name, deadline).ConfigureAwait(false) is { } identity
                ? new() { Keyspace = KeyspaceMessages.ToProto(identity) } : new();

        var confirmed = await node.Maps.ReadAsync(deadline).ConfigureAwait(false);
        return confirmed.FindKeyspace(name) is { } found ? new() { Keyspace = KeyspaceMessages.ToProto(found) } : new();
    }

    public async Task<V1.KeyspaceDescriptor> SetQuota(SetKeyspaceQuotaRequest request, RequestContext context)
    {
        var keyspace = (await node.Maps.ReadBrieflyAsync().ConfigureAwait(false)).RequireKeyspace(request.Name);
        return KeyspaceMessages.ToProto(await _keyspaces.SetQuotaAsync(keyspace.Id, Checked(request.QuotaBytes),
            CallTimeLimit.Deadline(context, time), FollowerFence.Of(context)).ConfigureAwait(false));
    }

    public async Task<V1.KeyspaceDescriptor> Place(PlaceKeyspaceRequest request, RequestContext context)
    {
        var keyspace = (await node.Maps.ReadBrieflyAsync().ConfigureAwait(false)).RequireKeyspace(request.Name);
        return KeyspaceMessages.ToProto(await _keyspaces.PlaceAsync(keyspace.Id,
            KeyspaceMessages.FromProto(request.Placement), CallTimeLimit.Deadline(context, time),
            FollowerFence.Of(context)).ConfigureAwait(false));
    }

    public async Task<DropKeyspaceResponse> Drop(DropKeyspaceRequest request, RequestContext context)
    {
        var confirmed = await node.Maps.ReadBrieflyAsync().ConfigureAwait(false);
        var followerFence = FollowerFence.Of(context);
        // A standby's roles follow those of its primary, which may already have grants on a successor of that name.
        var keepsGrants = request.KeepGrants || (followerFence != 0 && confirmed.Map.Role is { CopiesUsers: true });
        var drop = new KeyspaceDrop
        {
            KeyspaceId = FindDropped(confirmed, request), RequestId = request.RequestId, UnixTimeMs = Now,
            RemovesGrants = !keepsGrants && confirmed.Map.Supports(ClusterFeature.DroppedGrants),
        };
        var isDone = await _keyspaces.DropAsync(drop, WaitUntil(context), CallTimeLimit.Deadline(context, time),
            followerFence).ConfigureAwait(false);
        if (!isDone)
            await RequireProgressAsync(new KeyspaceId(drop.KeyspaceId), context).AfterEffect().ConfigureAwait(false);
        return new DropKeyspaceResponse { KeyspaceId = drop.KeyspaceId, Done = isDone };
    }

    private static long Now => Ambient.Time.GetUtcNow().ToUnixTimeMilliseconds();

    private async Task<KeyspaceDescriptor> CreateAsync(CreateKeyspaceRequest request, RequestContext context)
    {
        var deadline = CallTimeLimit.Deadline(context, time);
        if (request is { Etcd: true, Sharding: not (Sharding.Unspecified or Sharding.Never) })
            throw NodeException.Invalid("sharding: an etcd keyspace is never sharded");
        var colocation = request.Etcd ? Colocation.Keyspace
            : request.Sharding == Sharding.Unspecified ? Colocation.Anywhere
            : ShardingModes.FromProto(request.Sharding)
                ?? throw NodeException.Invalid($"sharding: {request.Sharding} is not a sharding mode");
        var wanted = new KeyspaceRecord
        {
            Name = request.Name, SplitNever = colocation == Colocation.Keyspace, Etcd = request.Etcd,
            SplitAnywhere = colocation == Colocation.Anywhere, Quota = new() { Bytes = Checked(request.QuotaBytes) },
            Origin = new()
            {
                RequestId = request.RequestId != 0
                    ? request.RequestId : (ulong)Ambient.Random.NextInt64(1, long.MaxValue),
                UnixTimeMs = Now,
            },
        };
        var map = (await node.Maps.ReadBrieflyAsync().ConfigureAwait(false)).Map;
        // A standby's follower copies an existing keyspace, so the default does not apply to it.
        var followerFence = FollowerFence.Of(context);
        var ownsLocksByDefault = followerFence == 0 && map.Supports(ClusterFeature.OwnLocksByDefault);
        wanted.Origin.OwnLocks = request.HasOwnLocks ? request.OwnLocks : ownsLocksByDefault;
        wanted.UnreachableGroups.Add(
            (await _groups.FindDownAsync(map).ConfigureAwait(false)).Select(group => group.Value));
        if (request.Etcd) wanted.GroupNodes.Add(await _keyspaces.ChooseEtcdNodesAsync(map).ConfigureAwait(false));
        try
        {
            return await _keyspaces.CreateAsync(wanted, deadline, followerFence).ConfigureAwait(false);
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.FailedPrecondition && request.IfNotExists
            && ranges.Map.FindKeyspace(request.Name) is { Drop: null } existing)
        {
            if (request.Etcd && !existing.IsEtcd)
                throw new NodeException(NodeErrorCode.FailedPrecondition,
                    $"the keyspace '{request.Name}' already exists and is not an etcd keyspace, which cannot change");
            if (request.HasOwnLocks && request.OwnLocks != (existing.Origin?.OwnLocks == true))
                throw new NodeException(NodeErrorCode.FailedPrecondition,
                    $"the keyspace '{request.Name}' already exists and "
                    + $"{(request.OwnLocks ? "shares its locks" : "has its own locks")}, which cannot change");
            return existing.Colocation == colocation
                ? await _keyspaces.AwaitUsableAsync(existing.Id, deadline).ConfigureAwait(false)
                : throw new NodeException(NodeErrorCode.FailedPrecondition,
                    $"the keyspace '{request.Name}' already exists with another sharding mode, which cannot change");
        }
    }

    /// <summary>
    /// Finds the keyspace that a drop request refers to. It never returns a later keyspace of the same name.
    /// </summary>
    private static ulong FindDropped(ConfirmedMap confirmed, DropKeyspaceRequest request)
    {
        var map = confirmed.Map;
        if (request.RequestId != 0
            && map.Dropped.Recent.FirstOrDefault(drop => drop.RequestId == request.RequestId) is { } earlier)
            return earlier.KeyspaceId;
        var id = new KeyspaceId(request.KeyspaceId);
        if (id.Value == 0) return confirmed.RequireKeyspace(request.Name).Id.Value;
        return KeyspaceRules.IsGone(map, id) || map.Find(id)?.Name == request.Name ? id.Value
            : throw new NodeException(NodeErrorCode.NotFound,
                $"there is no keyspace '{request.Name}' with the id {id}");
    }

    /// <summary>Fails if a drop waits for a group without a quorum, so that the caller does not wait forever.</summary>
    private async Task RequireProgressAsync(KeyspaceId id, RequestContext context)
    {
        var reports = await node.RangeReports.ReadAsync(WaitUntil(context)).ConfigureAwait(false);
        if (ranges.Map is var map && map.Find(id) is { } keyspace && OutageOf(keyspace, map, reports) is { } outage)
            throw new NodeException(NodeErrorCode.Unavailable,
                $"the drop of '{keyspace.Name}' has begun, but {outage.Text}");
    }

    private KeyspaceOutage? OutageOf(KeyspaceDescriptor keyspace, ClusterMap map,
        IReadOnlyDictionary<RangeId, RangeReport> reports) => KeyspaceOutage.Find(node, map, keyspace, group =>
        node.LeaderOf(group) == NodeId.None
        && map.Ranges.Where(range => range.Group == group).ToList() is { Count: > 0 } own
        && !own.Exists(range => reports.GetValueOrDefault(range.Id) is { IsFromLeader: true }));

    private KeyspaceStatus StatusOf(KeyspaceDescriptor keyspace, ClusterMap map,
        IReadOnlyDictionary<RangeId, RangeReport> reports)
    {
        var counted = map.RangesWithIndexes(keyspace.Id);
        var own = counted.FindAll(range => range.Keyspace == keyspace.Id);
        var status = new KeyspaceStatus { Keyspace = KeyspaceMessages.ToProto(keyspace), Ranges = (uint)own.Count };
        if (own.TrueForAll(range => reports.ContainsKey(range.Id)))
        {
            status.Keys = (ulong)own.Sum(range => reports[range.Id].Keys);
            status.Bytes = (ulong)counted.Sum(range => reports.GetValueOrDefault(range.Id)?.Bytes ?? 0);
        }
        var outage = OutageOf(keyspace, map, reports);
        (status.Outage, status.Lost) = (outage?.Text ?? "", outage?.IsLost ?? false);
        status.PlacementViolation = keyspace.Placement.IsNone ? ""
            : outage?.Text ?? PolicyViolations.Of(map, keyspace, LeaderOf, node.RoundTrips.Unresponsive) ?? "";
        return status;

        NodeId? LeaderOf(GroupId group) =>
            reports.GetValueOrDefault(map.Ranges.First(range => range.Group == group).Id) is { IsFromLeader: true } led
                ? led.Leader : NodeId.None;
    }

    private MonotonicTime WaitUntil(RequestContext context) =>
        time.Now + (CallTimeLimit.Left(context) / 2 is var half && half < WaitMax ? half : WaitMax);

    private static ulong Checked(ulong quotaBytes) => quotaBytes <= long.MaxValue ? quotaBytes
        : throw NodeException.Invalid($"quota_bytes: the limit is {long.MaxValue}");
}
