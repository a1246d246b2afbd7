using Grpc.Core;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Exceeds the size limit for the results of one log entry, and then sends more concurrent writes than a group may
/// queue.
/// </summary>
internal sealed class QueuedWrites : ILimit
{
    public async Task FillAsync(LimitClients clients)
    {
        var header = (await clients.PutAsync(Key("queued"), Mebibyte)).Header;
        var route = new Route { RangeId = header.RangeId, Epoch = header.Epoch };
        await SwapOnLeaderAsync(clients, route, 16);
        await ExpectAsync(Exhausted, "same log entry", () => SwapOnLeaderAsync(clients, route, 17));
        // A compare-and-swap of a missing key passes through the queue and the log, but stores nothing.
        var swap = new CompareAndSwapRequest { Key = Key("missing"), Expected = Bytes(Mebibyte), NewValue = Bytes(1) };
        var writes = 2 * clients.Sizes.GroupMebibytes;
        await RepeatAsync(writes, writes,
            _ => IsAcceptedAsync(Exhausted, "queue", () => clients.Kv.CompareAndSwapAsync(swap).ResponseAsync));
    }

    /// <summary>Repeats the batch if the leader has changed, because nodes do not forward batches.</summary>
    private static async Task SwapOnLeaderAsync(LimitClients clients, Route route, int swaps)
    {
        while (!await IsAcceptedAsync("NotLeader", "", () => SwapInOneEntryAsync(clients, route, swaps)))
            await Task.Delay(100);
    }

    /// <summary>
    /// Sends the swaps as one batch, which becomes one log entry. Each swap fails its comparison, so its result
    /// contains the current value.
    /// </summary>
    private static async Task SwapInOneEntryAsync(LimitClients clients, Route route, int swaps)
    {
        var map = await clients.Sdk.Cluster.ListRangesAsync("default");
        var leader = map.Single(each => each.Range.Id == route.RangeId).Leader;
        using var session = new Kv.KvClient(clients.Connect(Math.Max(1, (int)leader))).Session();
        var operations = Enumerable.Range(1, swaps).Select(id => new Operation
        {
            Id = (ulong)id, CompareAndSwap = new() { Key = Key("queued"), NewValue = Bytes(1) },
        });
        await session.RequestStream.WriteAsync(
            new() { Batches = { new Batch { Route = route, Operations = { operations } } } });
        for (var left = swaps; left > 0 && await session.ResponseStream.MoveNext();)
        {
            foreach (var result in session.ResponseStream.Current.Results) ThrowIfAny(result.Error);
            left -= session.ResponseStream.Current.Results.Count;
        }
    }
}
