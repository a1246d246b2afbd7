using Google.Protobuf;
using KvStore.Jepsen.Apis;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Opens thousands of watches with a stream each, which is the only form that HTTP has, and checks that one put reaches
/// all of them. It then writes large values to some watches that are no longer read, and closes all streams.
/// </summary>
internal sealed class WatchStreams : ILimit
{
    private const int Callers = 32, SlowWatches = 64, LargeValues = 4;

    public Task FillAsync(LimitClients clients) => clients.Apis.EachAsync<IWatchApi>(async api =>
    {
        using var closing = new CancellationTokenSource();
        var (key, slowKey) = (Key($"streams/{api.Name}"), Key($"streams/slow/{api.Name}"));
        try
        {
            await OpenAsync(slowKey, SlowWatches);
            // The HTTP API has the most expensive streams, so a small run tests only that API with the full number.
            var watches = await OpenAsync(key, clients.Sizes.IsFull || api is HttpAdapter ? 3000 : 300);
            await api.PutAsync(key, key);
            await RepeatAsync(watches.Count, Callers, i => ReceiveAsync(watches[i]));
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
            await RepeatAsync(count, Callers, i => watches[i].MoveNextAsync().AsTask());
            return watches;
        }
    });

    private static async Task ReceiveAsync(IAsyncEnumerator<ByteString?> watch)
    {
        while (watch.Current is null)
            if (!await watch.MoveNextAsync())
                throw new InvalidOperationException("A watch was closed before its event.");
        await watch.DisposeAsync();
    }
}
