using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;
using Proto = KvStore.Protocol.V1;

namespace KvStore.Server.Leases;

/// <summary>
/// Implements kvstore.v1.Lease. Changes reach the leader of the owning group through the node's internal calls. Reads
/// are forwarded once, to the node that leads the group.
/// </summary>
internal sealed class LeaseService(KvNode node, RangeResolver ranges, Router router, RequestLimits limits,
    LeaseAccess access, GroupRenewals renewals, ITimeSource time)
{
    private const int KeysPerGroupMax = 10_000;
    private const int LeasesPerPageMax = 10_000;
    private readonly ResponsiveGroups _groups = new(node, time);
    private int _nextGroup;
    private volatile LeaseGroupSelection? _choice;

    public async Task<LeaseGrantResponse> Grant(LeaseGrantRequest request, RequestContext context)
    {
        if (request.TtlMs < (ulong)LeaseLimits.TimeToLiveMin.TotalMilliseconds
            || request.TtlMs > (ulong)LeaseLimits.TimeToLiveMax.TotalMilliseconds)
            throw NodeException.Invalid(
                string.Create(System.Globalization.CultureInfo.InvariantCulture,
                    $"ttl_ms: {request.TtlMs}; it must be from {LeaseLimits.TimeToLiveMin.TotalMilliseconds:0} to {LeaseLimits.TimeToLiveMax.TotalMilliseconds:0}"));
        if (request is { Lease: not 0, InKeyspace: false })
            throw NodeException.Invalid("lease: a chosen id requires in_keyspace");
        var keyspace =
            LeaseKeyspace.Find(ranges, request.InKeyspace ? RangeResolver.OrDefault(request.Keyspace) : "");
        var group = keyspace?.Group ?? (request.NearKey.IsEmpty
            ? await AnyGroupAsync().ConfigureAwait(false)
            : ranges.Resolve(request.Keyspace, request.NearKey.Span, null).Group);
        var command = new GroupCommand
        {
            GrantLease = new GrantLease
            {
                TimeToLiveUs = request.TtlMs * 1000,
                TableBytesMax = (ulong)node.Budgets.LimitOf(group, limits.LeaseBytesMax),
                Granter = access.UserOf(context), Lease = request.Lease, KeyspaceId = keyspace?.Id.Value ?? 0,
                EndsWithKeys = request.EndsWithKeys,
                NearKeyspaceId = ranges.Map.Find(group)?.EtcdKeyspace.Value ?? 0,
            },
        };
        var result = await CallAsync(group, command, context).ConfigureAwait(false);
        if (keyspace is null) access.Remember(result.Id, command.GrantLease.Granter);
        return new LeaseGrantResponse { Lease = result.Id, TtlMs = request.TtlMs };
    }

    public async Task<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, RequestContext context)
    {
        var keyspace = LeaseKeyspace.Find(ranges, request.Keyspace);
        if (access.IsLimited(context, keyspace)
            && await access.RefusalAsync(context, request.Lease, LeaseUse.Revoke, keyspace)
                .ConfigureAwait(false) is { } error)
            throw new NodeException(error);
        var group = keyspace?.Group ?? await OwnerOfAsync(request.Lease, context).ConfigureAwait(false);
        var revoke = new RevokeLease { Lease = request.Lease, KeyspaceId = keyspace?.Id.Value ?? 0 };
        var revoked = await CallAsync(group, new GroupCommand { RevokeLease = revoke }, context).ConfigureAwait(false);
        await Task.WhenAll(LeaseUsers.Parser.ParseFrom(revoked.Response ?? []).Groups
            .Select(user => EndInAsync(new GroupId(user), request.Lease, context))).ConfigureAwait(false);
        return new LeaseRevokeResponse();
    }

    public Task KeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, RequestContext context) =>
        new LeaseKeepAliveStream(renewals, ranges, responseStream, access, context)
            .RunAsync(requestStream, context.CancellationToken);

    public async Task<LeaseTimeToLiveResponse> TimeToLive(LeaseTimeToLiveRequest request, RequestContext context)
    {
        try
        {
            return await DescribeAsync(request, context).ConfigureAwait(false);
        }
        catch (Exception e) when (request.Keyspace.Length == 0 && Errors.Of(e)?.Code == NodeErrorCode.LeaseNotFound)
        {
            // A standby has leases of its own, which its backups read. It cannot deny a lease of its primary.
            if (GroupRole.IsStandby(node.Map?.Role))
                await node.Standby.RequireCurrentAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
            throw;
        }
    }

    private async Task<LeaseTimeToLiveResponse> DescribeAsync(LeaseTimeToLiveRequest request, RequestContext context)
    {
        var group = request.Group != 0 ? new GroupId(request.Group)
            : LeaseKeyspace.Find(ranges, request.Keyspace)?.Group
                ?? await OwnerOfAsync(request.Lease, context).ConfigureAwait(false);
        return await AtLeaderAsync(group, request, context, () => TimeToLiveHereAsync(group, request, context))
            .ConfigureAwait(false);
    }

    public async Task<LeaseListResponse> List(LeaseListRequest request, RequestContext context)
    {
        if (request.Resume.Length is not (0 or 16))
            throw NodeException.Invalid("resume: the token was not returned by Lease.List");
        // Backups and switchovers name a group or a keyspace, and need the leases of a closed cluster.
        if (request is { Group: 0, Keyspace: "" })
            await node.Standby.RequireCurrentAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        var (group, after) = request.Resume.IsEmpty
            ? (0UL, 0UL)
            : (BitConverter.ToUInt64(request.Resume.Span), BitConverter.ToUInt64(request.Resume.Span[8..]));
        var keyspace = LeaseKeyspace.Find(ranges, request.Keyspace);

        var groups = request.Group != 0 ? [request.Group]
            : keyspace is not null ? [keyspace.Group.Value] : await AllGroupsAsync().ConfigureAwait(false);
        var next = request.Group != 0 ? request.Group : groups.FirstOrDefault(id => id >= group, ulong.MaxValue);
        if (next == ulong.MaxValue) return new LeaseListResponse();
        if (next != group) after = 0;

        var part = new LeaseListRequest { Group = next, Resume = Position(next, after), Keyspace = request.Keyspace };
        var leases = await AtLeaderAsync(new GroupId(next), part, context, async () =>
        {
            var page = new LeaseListResponse();
            page.Leases.AddRange(
                (await node.Leases.ListAsync(new GroupId(next), new LeaseId(after), LeasesPerPageMax,
                    access.ListedUser(context, keyspace), context.CancellationToken, keyspace?.Id ?? default)
                    .ConfigureAwait(false))
                .Select(lease => lease.Value));
            return page;
        }, ifRemoved: new LeaseListResponse()).ConfigureAwait(false);

        if (leases.Leases.Count == LeasesPerPageMax) leases.Next = Position(next, leases.Leases[^1]);
        else if (next != groups[^1]) leases.Next = Position(next + 1, 0);
        return leases;
    }

    /// <summary>Confirms the map for every page, because each page may come from another node.</summary>
    private async Task<List<ulong>> AllGroupsAsync()
    {
        var confirmed = await node.Maps.ReadBrieflyAsync().ConfigureAwait(false);
        return [.. confirmed.Map.Groups.Select(each => each.Id.Value).Order()];
    }

    private static ByteString Position(ulong group, ulong after) =>
        ByteString.CopyFrom([.. BitConverter.GetBytes(group), .. BitConverter.GetBytes(after)]);

    private async Task<LeaseTimeToLiveResponse> TimeToLiveHereAsync(GroupId group, LeaseTimeToLiveRequest request,
        RequestContext context)
    {
        var needsAll = request is { Keyspace.Length: > 0, Keys: true, AllKeys: true };
        var writable =
            request is { Keyspace.Length: > 0, CheckWrite: true } ? access.Writable(context, request.Keyspace) : null;
        Task<LeaseView?> FindAsync() => node.Leases.FindAsync(group, new LeaseId(request.Lease),
            needsAll ? int.MaxValue : request.Keys ? KeysPerGroupMax : 0, context.CancellationToken, writable);
        var lease = await FindAsync().ConfigureAwait(false);
        if (request.Group == 0 && lease is { IsAboutToEnd: true })
        {
            // Only the time in the log ends a lease. The query does not wait for other groups to close a shared lease,
            // because a backup would then fail while one of them is down.
            await CallAsync(group, new GroupCommand { AdvanceLeases = new() }, context).ConfigureAwait(false);
            lease = await FindAsync().ConfigureAwait(false);
        }
        if (lease is null || !MatchesKeyspace(lease, request) || (request.Group == 0 && lease.HasEnded))
            return request.Group == 0
                ? throw NotFound(request.Lease) : new LeaseTimeToLiveResponse { Lease = request.Lease };
        var answer = new LeaseTimeToLiveResponse
        {
            Lease = request.Lease, TtlMs = (ulong)lease.TimeToLive.TotalMilliseconds,
            // A client could take 0 as proof that the lease has ended.
            RemainingMs = lease.IsAboutToEnd ? 1 : (ulong)lease.Remaining.TotalMilliseconds, Granter = lease.Granter,
            KeysWritable = lease.IsCovered,
        };
        if (!request.Keys) return answer;
        answer.Keys.AddRange(
            lease.Keys.Select(
                key => new Proto.LeaseKey
                {
                    Keyspace = NameOf(key.Keyspace), Key = ByteString.CopyFrom(key.Key.Span),
                }).Where(key => access.MaySee(context, key)));
        if (request.Group != 0) return answer;
        foreach (var user in lease.Users)
        {
            var part = new LeaseTimeToLiveRequest { Lease = request.Lease, Keys = true, Group = user.Value };
            var there =
                await AtLeaderAsync(user, part, context, () => TimeToLiveHereAsync(user, part, context),
                    ForwardingRule.Again, ifRemoved: new LeaseTimeToLiveResponse()).ConfigureAwait(false);
            answer.Keys.AddRange(there.Keys);
        }

        return answer;
    }

    /// <summary>
    /// Whether the lease belongs to the request's keyspace. Backup clients of earlier releases name no keyspace when
    /// they look up the leases of saved keys. They still find a keyspace's lease if the server assigned its id, because
    /// such an id identifies the owning group.
    /// </summary>
    private bool MatchesKeyspace(LeaseView lease, LeaseTimeToLiveRequest request) =>
        LeaseKeyspace.Find(ranges, request.Keyspace) is { } keyspace
            ? lease.Keyspace == keyspace.Id : request.Group == 0 || lease.Keyspace == KeyspaceId.None;

    /// <summary>
    /// Runs a read on the group's leader. A forwarded request is forwarded again only if it needs another group.
    /// </summary>
    private async Task<T> AtLeaderAsync<TRequest, T>(GroupId group, TRequest request, RequestContext context,
        Func<Task<T>> here, ForwardingRule forwarding = ForwardingRule.Once, T? ifRemoved = null)
        where TRequest : class
        where T : class
    {
        try
        {
            return await router.ServeAsync(context, request, new Routing(ReplicaRequirement.Leader, forwarding),
                () => RequireGroup(ranges.Map, group), static found => found, _ => here())
                .ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.IsCallError(e) && ifRemoved is not null
            && ranges.Map.WasRemoved(group))
        {
            return ifRemoved;
        }
    }

    /// <summary>
    /// Proposes a lease command, and repeats it until all keys of a revoked or expired lease are deleted. One log entry
    /// deletes only a limited number of keys. Two commands may need repeating: revoking the lease of an etcd keyspace,
    /// and granting a lease that reuses the id of a lease whose keys are still being deleted.
    /// </summary>
    private async Task<CommandResult> CallAsync(GroupId group, GroupCommand command, RequestContext context)
    {
        var deadline = CallTimeLimit.Deadline(context, time);
        while (true)
        {
            var applied = await node.ProposeOnceAsync(group, command, deadline, context)
                .AfterEffect(command.RevokeLease is { Continues: true }).ConfigureAwait(false);
            if (applied.Status == CommandStatus.EpochNotMatch)
                throw new NodeException(NodeErrorCode.Unavailable,
                    "the keyspace is being created or dropped, so no lease was granted; try again");
            if (command.RevokeLease is { } revoke && applied is { Status: CommandStatus.Ok, KeysLeft: > 0 })
                command = new() { RevokeLease = new RevokeLease(revoke) { Continues = true } };
            else if (applied is not { Status: CommandStatus.LeaseExists, IsIdStillEnding: true })
                return CommandResponses.ErrorOf(applied) is { } refused ? throw new NodeException(refused) : applied;
        }
    }

    /// <summary>
    /// Tells a group that a revoked lease has ended. The owner does so too, but the caller of the revocation should
    /// find the keys deleted and its puts refused for good.
    /// </summary>
    private async Task EndInAsync(GroupId user, ulong lease, RequestContext context)
    {
        try
        {
            await CallAsync(user, new GroupCommand { EndLeases = new() { Leases = { lease } } }, context)
                .ConfigureAwait(false);
        }
        catch (NodeException e)
        {
            throw new NodeException(e.Error with
            {
                OutcomeUnknown = true,
                Message = $"lease {lease:x} was revoked, but its keys in group {user} may remain: {e.Error.Message}",
            });
        }
    }

    /// <summary>
    /// Chooses a group for a new lease, in round-robin order among the reachable groups that own ranges. A group
    /// without ranges is skipped because it may have just been added. It may then have no leader yet, or may assign
    /// lease numbers that a restored backup already uses.
    /// </summary>
    private async ValueTask<GroupId> AnyGroupAsync()
    {
        var (map, choice, unresponsive) = (ranges.Map, _choice, node.RoundTrips.Unresponsive);
        if (choice?.Map != map || choice.Unresponsive != unresponsive)
        {
            // A lease that is not granted near a key follows the placement policy of the keyspace "system".
            var system = map.Resolve(KeyspaceId.System, default)!.Group;
            var groups = map.Ranges.Where(range => !range.HasOwnGroup).Select(range => range.Group).Distinct();
            groups = groups.Where(id => id == system || map.Policies.Serves(map.Find(id)!, map.Policies.OfLocks));
            _choice = choice = new LeaseGroupSelection(map, unresponsive,
                [.. groups.Where(id => node.ReachesQuorumOf(map, map.Find(id)!)).DefaultIfEmpty(system).Order()]);
        }

        var (candidates, turn) = (choice.Groups, (uint)Interlocked.Increment(ref _nextGroup));
        for (var skipped = 1; skipped < candidates.Length; skipped++, turn++)
            if (await _groups.RespondsAsync(candidates[turn % candidates.Length]).ConfigureAwait(false)) break;
        return candidates[turn % candidates.Length];
    }

    private async ValueTask<GroupId> OwnerOfAsync(ulong lease, RequestContext context)
    {
        var owner = new LeaseId(lease).Owner;
        return lease != 0 && await node.Groups.ExistsAsync(owner, context.CancellationToken).ConfigureAwait(false)
            ? owner : throw NotFound(lease);
    }

    private string NameOf(KeyspaceId id) =>
        ranges.Map.Keyspaces.FirstOrDefault(keyspace => keyspace.Id == id)?.Name ?? "";

    internal static NodeException NotFound(ulong lease) =>
        new(new NodeError(NodeErrorCode.LeaseNotFound,
            $"lease: {lease:x} does not exist; it may have expired or been revoked"));

    private static GroupId RequireGroup(StateMachine.Placement.ClusterMap map, GroupId group)
    {
        if (map.Find(group) is not null) return group;

        var denial = $"group: there is no group {group}";
        throw GroupChanges.MayBeAddedLater(map, group)
            ? PendingDenials.Unknown(denial) : new NodeException(NodeErrorCode.NotFound, denial);
    }

    private sealed record LeaseGroupSelection(StateMachine.Placement.ClusterMap Map, IReadOnlyList<NodeId> Unresponsive,
        GroupId[] Groups);
}
