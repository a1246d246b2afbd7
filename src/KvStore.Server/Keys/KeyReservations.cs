using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Keys;

/// <summary>Implements Kv.ReserveKeys. The node that receives the call serves it, even if it leads no group.</summary>
internal static class KeyReservations
{
    public static async Task<ReserveKeysResponse> ReserveAsync(KeyLockOperations keyLocks, RangeResolver ranges,
        CallRecorder calls, ITimeSource time, ReserveKeysRequest request, RequestContext context)
    {
        RecordedCall? recorded = null;
        try
        {
            KeySpan[] keys = [.. request.Intervals.Select(SpanOf)];
            var first = keys.FirstOrDefault().Key;
            var range = ranges.Resolve(request.Keyspace, first.Span, route: null);
            recorded = calls.Begin(
                new ServedCall("reserve_keys", CallOrigins.Of(context), range, time.Now) { MaySpanGroups = true },
                first);
            var reservation = await keyLocks
                .ReserveAsync(range.Keyspace, keys, CallTimeLimit.Deadline(context, time), recorded)
                .ConfigureAwait(false);
            if (context.CancellationToken.IsCancellationRequested) keyLocks.Release(reservation);
            return new ReserveKeysResponse
            {
                Reservation = UnsafeByteOperations.UnsafeWrap(reservation.Token),
                TimeToLiveMs = (uint)reservation.TimeToLive.TotalMilliseconds,
            };
        }
        catch (NodeException e)
        {
            recorded?.Fail(e);
            throw new NodeException(e.Error);
        }
        finally
        {
            recorded?.Dispose();
        }
    }

    private static KeySpan SpanOf(KeyInterval interval) => interval.HasEnd
        ? KeySpan.Interval(interval.Key.Memory, interval.End.Memory) : new KeySpan(interval.Key.Memory);
}
