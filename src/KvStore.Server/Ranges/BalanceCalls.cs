using KvStore.Node;
using KvStore.Node.Balancing;
using KvStore.Node.Time;
using KvStore.Server.Requests;
using KvStore.StateMachine.Placement;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Ranges;

/// <summary>Shows and controls automatic balancing, on the leader of the meta group.</summary>
internal sealed class BalanceCalls(Balancer balancer, ITimeSource time)
{
    private const int RecentMax = 10;

    public async Task<V1.GetBalanceResponse> GetAsync(RequestContext context)
    {
        var report = await balancer.ReadAsync().WaitAsync(context.CancellationToken).ConfigureAwait(false)
            ?? throw new NodeException(NodeErrorCode.Unavailable,
                "this node no longer leads the meta group; try again");
        return new V1.GetBalanceResponse
        {
            Mode = (V1.BalancingMode)(report.Map.Balancing + 1), State = (V1.BalanceState)(report.Plan.State + 1),
            Summary = report.Plan.Summary,
            Groups =
            {
                report.Survey.Groups.Select(group => new V1.GroupBalance
                {
                    GroupId = group.Id.Value, Bytes = (ulong)group.Bytes, ShareBytes = (ulong)group.Share,
                    OperationsPerSecond = group.Load, Utilization = group.Utilization,
                }),
            },
            HandOffs =
            {
                report.Map.HandOffs.Select(handOff =>
                    HandOffMessages.ToProto(handOff, report.Reports.GetValueOrDefault(handOff.Source.Id)?.Copy)),
            },
            Recent =
            {
                report.Map.EndedHandOffs.TakeLast(RecentMax).Select(handOff => HandOffMessages.ToProto(handOff, null)),
            },
        };
    }

    public async Task<V1.SetBalancingResponse> SetAsync(V1.BalancingAction action, ClusterMap map,
        RequestContext context)
    {
        if (action is not (V1.BalancingAction.Enable or V1.BalancingAction.Pause or V1.BalancingAction.Resume))
            throw NodeException.Invalid("action: expected ENABLE, PAUSE or RESUME");
        // Refuse to resume balancing that is off. If this node's map shows any other mode, balancing has been enabled
        // even if the map is outdated, because the mode never returns to Off.
        if (action == V1.BalancingAction.Resume && map.Balancing == BalancingMode.Off)
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                "balancing cannot be resumed, because it has never been enabled; run kvctl cluster balance --enable");
        var mode = action == V1.BalancingAction.Pause ? BalancingMode.Paused : BalancingMode.On;
        await balancer.SetModeAsync(mode, CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        return new V1.SetBalancingResponse();
    }
}
