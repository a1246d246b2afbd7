using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using ClusterMap = KvStore.StateMachine.Placement.ClusterMap;
using Commands = KvStore.StateMachine.Protos.Commands;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Ranges;

/// <summary>
/// Implements kvstore.v1.Ranges. The meta group's leader starts each split, move or merge, because it has the newest
/// cluster map. Repeated requests go to the source group's leader, which knows the progress.
/// </summary>
internal sealed class RangesService(KvNode node, RangeResolver ranges, Router router, ITimeSource time)
{
    private const string Reason = "requested by an operator";

    /// <summary>How long a call waits for the outcome before it reports the progress instead.</summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);

    private readonly ResponsiveGroups _groups = new(node, time);

    public Task<ListRangesResponse> List(ListRangesRequest request, RequestContext context) =>
        new RangeStatuses(node, ranges, time).ListAsync(request, context);

    public Task<GetBalanceResponse> GetBalance(GetBalanceRequest request, RequestContext context) =>
        new BalanceCalls(node.Balancer, time).GetAsync(context);

    public async Task<SetBalancingResponse> SetBalancing(SetBalancingRequest request, RequestContext context)
    {
        var map = (await node.Maps.ReadBrieflyAsync().ConfigureAwait(false)).Map;
        return await new BalanceCalls(node.Balancer, time).SetAsync(request.Action, map, context).ConfigureAwait(false);
    }

    public Task<HandOffResponse> Split(SplitRangeRequest request, RequestContext context) =>
        ServeAsync(context, request, request.RequestId, async (map, id) =>
        {
            if (request.Key.IsEmpty) throw NodeException.Invalid("key: the split key must not be empty");
            if (request.TargetGroup != 0) RequireGroup(map, request.TargetGroup);
            var range = request.RangeId != 0
                ? Find(map, request.RangeId) : ranges.Resolve(request.Keyspace, request.Key.Span, null);
            if (range.Start.Span.SequenceEqual(request.Key.Span))
                return await Done(map, [.. map.Ranges.Where(lower => HandOffRules.Precedes(lower, range)), range])
                    .ConfigureAwait(false);
            var target = request.TargetGroup != 0 ? request.TargetGroup
                : ChooseTarget(map, range, await _groups.FindDownAsync(map).ConfigureAwait(false)).Value;
            return await BeginAsync(context, new()
            {
                BeginHandOff = new()
                {
                    Route = RouteOf(range), SplitKey = request.Key, RequestId = id, Reason = Reason, UnixTimeMs = Now,
                    Part = request.MoveLower ? Commands.HandOffPart.Lower : Commands.HandOffPart.Upper,
                    TargetGroup = target,
                },
            }).ConfigureAwait(false);
        });

    public Task<HandOffResponse> Move(MoveRangeRequest request, RequestContext context) =>
        ServeAsync(context, request, request.RequestId, (map, id) =>
        {
            var range = Find(map, request.RangeId);
            RequireGroup(map, request.TargetGroup);
            var isLeaving = map.HandOffOf(range.Group) is { Phase: HandOffPhase.Copying } running
                && running.Sources.Any(source => source.Id == range.Id);
            if (range.Group.Value == request.TargetGroup && !isLeaving) return Done(map, [range]);
            return BeginAsync(context, new()
            {
                BeginHandOff = new()
                {
                    Route = RouteOf(range), TargetGroup = request.TargetGroup, RequestId = id, Reason = Reason,
                    UnixTimeMs = Now,
                },
            });
        });

    public Task<HandOffResponse> Merge(MergeRangesRequest request, RequestContext context) =>
        ServeAsync(context, request, request.RequestId, (map, id) =>
            BeginAsync(context, new()
            {
                BeginMerge = new()
                {
                    First = RouteOf(Find(map, request.RangeId)), Second = RouteOf(Find(map, request.OtherRangeId)),
                    DropsHistory = request.Now, RequestId = id, Reason = Reason, UnixTimeMs = Now,
                },
            }));

    public async Task<SpreadPrefixResponse> Spread(SpreadPrefixRequest request, RequestContext context)
    {
        if (SpreadPrefixChanges.FormatProblem(request.Prefix.Span) is { } problem)
            throw NodeException.Invalid(problem.Message);
        var confirmed = await node.Maps.ReadBrieflyAsync().ConfigureAwait(false);
        var keyspace = confirmed.RequireKeyspace(RangeResolver.OrDefault(request.Keyspace)).Id;
        var spread = new Commands.SpreadPrefix { KeyspaceId = keyspace.Value, Prefix = request.Prefix };
        await node.Keyspaces.SpreadAsync(spread, CallTimeLimit.Deadline(context, time), FollowerFence.Of(context))
            .ConfigureAwait(false);
        return new SpreadPrefixResponse();
    }

    private static long Now => Ambient.Time.GetUtcNow().ToUnixTimeMilliseconds();

    private Task<HandOffResponse> ServeAsync<TRequest>(RequestContext context, TRequest request, ulong requestId,
        Func<ClusterMap, ulong, Task<HandOffResponse>> begin)
        where TRequest : class
    {
        var id = requestId != 0 ? requestId : (ulong)Ambient.Random.NextInt64(1, long.MaxValue);
        return router.ServeAsync(context, request, default, () => ranges.Map,
            map => FindRequest(map, id)?.SourceGroup ?? GroupId.Meta, async known =>
            {
                var map = FindRequest(known, id) is not null ? ranges.Map
                    : (await node.Maps.ReadBrieflyAsync().ConfigureAwait(false)).Map;
                return await (FindRequest(map, id) is { } begun ? AwaitAsync(context, begun.Id) : begin(map, id))
                    .ConfigureAwait(false);
            });
    }

    private async Task<HandOffResponse> BeginAsync(RequestContext context, Commands.ChangeClusterMap begin)
    {
        var id = await node.HandOffs.BeginAsync(begin, CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        return await AwaitAsync(context, id).ConfigureAwait(false);
    }

    private async Task<HandOffResponse> AwaitAsync(RequestContext context, ulong id)
    {
        var wait = CallTimeLimit.Left(context) / 2 is var half && half < WaitMax ? half : WaitMax;
        await node.HandOffs.WaitAsync(id, time.Now + wait).ConfigureAwait(false);
        var map = ranges.Map;
        var response = new HandOffResponse { HandOffId = id };
        if (map.FindHandOff(id) is not { } handOff) return response;
        // Report an aborted split, move or merge immediately instead of waiting for it to end, because its target group
        // may stay unavailable.
        if (handOff.Phase == HandOffPhase.Aborted)
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"hand-off {id} was aborted, and the ranges are unchanged: {handOff.AbortReason}");
        response.Done = !map.HandOffs.Contains(handOff);
        if (response.Done) response.Ranges.Add(HandOffMessages.ResultsOf(handOff).Select(r => Errors.ToProto(r, map)));
        else response.HandOff = HandOffMessages.ToProto(handOff, node.HandOffs.ProgressOf(id));
        return response;
    }

    private static Task<HandOffResponse> Done(ClusterMap map, RangeDescriptor[] results) =>
        Task.FromResult(new HandOffResponse { Done = true, Ranges = { results.Select(r => Errors.ToProto(r, map)) } });

    private static HandOff? FindRequest(ClusterMap map, ulong id) =>
        map.HandOffs.Concat(map.EndedHandOffs).FirstOrDefault(handOff => handOff.RequestId == id);

    /// <summary>Prefers a reachable group, then an idle one, and then the one with the fewest ranges.</summary>
    private static GroupId ChooseTarget(ClusterMap map, RangeDescriptor range, HashSet<GroupId> down) =>
        map.Groups.Where(group => group.Id != range.Group
                && map.Policies.Serves(group, map.Find(range.Keyspace)!.Placement))
            .MinBy(group => (down.Contains(group.Id), map.HandOffOf(group.Id) is not null,
                map.Ranges.Count(each => each.Group == group.Id)))?.Id
        ?? throw new NodeException(NodeErrorCode.FailedPrecondition,
            "a split hands one part to another group, but the cluster has only one data group"
            + (map.Groups.All(group => group.Placement.IsNone) ? "" : " with the keyspace's placement policy"));

    private static RangeDescriptor Find(ClusterMap map, ulong range) =>
        map.Find(new RangeId(range)) ?? throw new NodeException(NodeErrorCode.NotFound,
            $"there is no range {range}; kvctl range list shows the current ranges");

    private static void RequireGroup(ClusterMap map, ulong group)
    {
        if (map.Find(new GroupId(group)) is null)
            throw new NodeException(NodeErrorCode.NotFound,
                $"there is no group {group}; kvctl cluster status shows the groups");
    }

    private static Commands.Route RouteOf(RangeDescriptor range) =>
        new() { RangeId = range.Id.Value, Epoch = range.Epoch };
}
