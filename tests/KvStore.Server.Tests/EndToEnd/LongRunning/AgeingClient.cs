using KvStore.Client;
using KvStore.Client.Locks;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>A service that holds a lock, increments a counter under it, and watches that counter.</summary>
internal sealed class AgeingClient(KvClient client, string key, KvLock held, IAsyncEnumerator<KvWatchBatch> watch)
    : IAsyncDisposable
{
    private static readonly TimeSpan TimeToLive = TimeSpan.FromHours(1);
    private long _written;

    public KvClient Client => client;

    public static async Task<AgeingClient> StartAsync(KvClient client, string key)
    {
        var held = await client.Locks.AcquireAsync(key, new KvLockOptions { TimeToLive = TimeToLive });
        var watch = client
            .WatchAsync(KvRange.Single(key), new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver })
            .GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        return new AgeingClient(client, key, held, watch);
    }

    /// <summary>Checks that a fenced write is applied once and reaches the watch. Returns its revision.</summary>
    public async Task<ulong> WriteAsync()
    {
        var result = await client.IncrementAsync(key, 1, new KvWriteOptions { Fence = held });
        Assert.Equal(++_written, result.Value);
        do Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(Patiently.Limit));
        while (watch.Current.Events.Count == 0);
        Assert.Equal((ulong)_written, Assert.Single(watch.Current.Events).Entry.Version);
        return result.Revision;
    }

    /// <summary>Waits until no renewal is due. The SDK renews after a third of the time to live.</summary>
    public async Task RenewedAsync()
    {
        await Patiently.UntilAsync(() => held.SafeFor > TimeToLive * 0.62 || held.Lost.IsCancellationRequested,
            "the lease is renewed");
        Assert.False(held.Lost.IsCancellationRequested);
    }

    public async ValueTask DisposeAsync()
    {
        await watch.DisposeAsync();
        await held.DisposeAsync();
    }
}
