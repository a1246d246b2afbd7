using Google.Protobuf;
using Grpc.Core;
using KvStore.Jepsen.Apis;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Opens thousands of watches with a stream each, which is the only form that HTTP has, and checks that one put reaches
/// all of them. It then writes large values to some watches that are no longer read, and closes all streams.
/// </summary>
internal sealed class WatchStreams : ILimit
{
    private const int Callers = 32, SlowWatches = 64, LargeValues = 4, RoundsMax = 5;

    public Task FillAsync(LimitClients clients) => clients.Apis.EachAsync<IWatchApi>(async api =>
    {
        using var closing = new CancellationTokenSource();
        var (key, slowKey) = (Key($"streams/{api.Name}"), Key($"streams/slow/{api.Name}"));
        try
        {
            await OpenAsync(slowKey, SlowWatches);
            // The HTTP API has the most expensive streams, so a small run tests only that API with the full number.
            var missing = clients.Sizes.IsFull || api is HttpAdapter ? 3000 : 300;
            for (var round = 0; missing > 0; round++)
            {
                if (round == RoundsMax)
                    throw new InvalidOperationException($"{missing} watches were closed in every round.");
                var watches = await OpenAsync(key, missing);
                await api.PutAsync(key, key);
                await RepeatAsync(watches.Count, Callers, async i =>
                {
                    if (await ReceiveAsync(watches[i])) Interlocked.Decrement(ref missing);
                });
            }
            for (var i = 0; i < LargeValues; i++) await api.PutAsync(slowKey, Bytes(Mebibyte));
        }
        finally
        {
            await closing.CancelAsync();
        }

        async Task<List<IAsyncEnumerator<ByteString?>>> OpenAsync(ByteString watched, int count)
        {
            var watches = Enumerable.Range(0, count)
                .Select(_ => api.WatchAsync(watched, closing.Token).GetAsyncEnumerator(closing.Token)).ToList();
            await RepeatAsync(count, Callers, i => MoveNextAsync(watches[i]));
            return watches;
        }
    });

    /// <returns>Whether an event arrived before the watch was closed.</returns>
    private static async Task<bool> ReceiveAsync(IAsyncEnumerator<ByteString?> watch)
    {
        await using (watch)
        {
            while (await MoveNextAsync(watch))
                if (watch.Current is not null) return true;
            return false;
        }
    }

    /// <summary>A node on a busy machine can fall behind, and then closes its watches with a transient error.</summary>
    private static async Task<bool> MoveNextAsync(IAsyncEnumerator<ByteString?> watch)
    {
        try
        {
            return await watch.MoveNextAsync();
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
        {
            return false;
        }
    }
}
