using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;
using KvStore.Server.Routes;

namespace KvStore.Server.Keys;

/// <summary>Implements Kv.ReserveKeys. The node that receives the call serves it, even if it leads no group.</summary>
internal static class KeyReservations
{
    public static async Task<ReserveKeysResponse> ReserveAsync(KvNode node, RangeResolver ranges, ITimeSource time,
        ReserveKeysRequest request, ServerCallContext context)
    {
        try
        {
            var keyspace = ranges.Resolve(request.Keyspace, default, route: null).Keyspace;
            KeySpan[] keys = [.. request.Intervals.Select(SpanOf)];
            var reservation = await node.KeyLocks.ReserveAsync(keyspace, keys, CallTime.Deadline(context, time))
                .ConfigureAwait(false);
            if (context.CancellationToken.IsCancellationRequested) node.KeyLocks.Release(reservation);
            return new ReserveKeysResponse
            {
                Reservation = UnsafeByteOperations.UnsafeWrap(reservation.Token),
                TimeToLiveMs = (uint)reservation.TimeToLive.TotalMilliseconds,
            };
        }
        catch (NodeException e)
        {
            throw Errors.ToRpc(e.Error);
        }
    }

    private static KeySpan SpanOf(KeyInterval interval) => interval.HasEnd
        ? KeySpan.Interval(interval.Key.Memory, interval.End.Memory) : new KeySpan(interval.Key.Memory);
}
