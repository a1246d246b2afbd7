using Grpc.Core;
using KvStore.Node.Time;
using KvStore.Node.Transactions.Turns;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Keys;

/// <summary>
/// Implements Kv.TakeTurn, which grants one transaction the right to update a contended key next. The leader of the
/// key's group serves the call. The right expires at the latest when the call ends.
/// </summary>
internal sealed class HotKeyTurnService(HotKeyScheduler turns, RangeResolver ranges, Router router,
    RequestLimits limits, CallRecorder calls, ITimeSource time)
{
    /// <summary>Heartbeats let a caller distinguish a long queue from an unresponsive node.</summary>
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMilliseconds(500);

    public Task TakeAsync(TakeTurnRequest request, IServerStreamWriter<TakeTurnResponse> responses,
        RequestContext context)
    {
        foreach (var key in request.PendingKeys.Prepend(request.Key))
            limits.CheckKey(key, request.Keyspace, route: null);
        return router.ServeAsync(context, request, default,
            () => ranges.Resolve(request.Keyspace, request.Key.Span, null), static range => range.Group,
            range => HoldAsync(range, request, responses, context), responses);
    }

    private async Task<TakeTurnResponse> HoldAsync(RangeDescriptor range, TakeTurnRequest request,
        IServerStreamWriter<TakeTurnResponse> responses, RequestContext context)
    {
        var (cancellation, origin) = (context.CancellationToken, CallOrigins.Of(context));
        using var turn =
            turns.Take(range, request.Key, request.PendingKeys, CallTimeLimit.Deadline(context, time), origin);
        var recorded = calls.Begin("take_turn", origin, range, request.Key.Memory);
        HotKeyAccessGrant grant;
        try
        {
            grant = await AwaitGrantAsync(turn, responses, cancellation).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            recorded.Fail(e);
            throw;
        }
        finally
        {
            if (turn.Conflict is { } conflict)
                (recorded.Stages.LockWait, recorded.Stages.Conflict) = (time.Now - recorded.Call.Begin, conflict);
            recorded.Dispose();
        }
        var response = ResponseOf(grant);
        await responses.WriteAsync(response).ConfigureAwait(false);
        await turn.Ended.WaitAsync(cancellation).ConfigureAwait(false);
        return response;
    }

    private static async Task<HotKeyAccessGrant> AwaitGrantAsync(HotKeyAccessRequest turn,
        IServerStreamWriter<TakeTurnResponse> responses,
        CancellationToken cancellation)
    {
        Task granted = turn.Granted;
        while (true)
        {
            await granted.WaitAsync(HeartbeatInterval, Ambient.Time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
            if (granted.IsCompleted) return await turn.Granted.ConfigureAwait(false);
            await responses.WriteAsync(new TakeTurnResponse(), CancellationToken.None).ConfigureAwait(false);
        }
    }

    private static TakeTurnResponse ResponseOf(HotKeyAccessGrant grant) => new()
    {
        Turn = grant.Turn, Contended = grant.IsContended,
        Pending = { grant.PendingValues.Select(each => new KeyValue { Key = each.Key, Value = each.Value }) },
    };
}
