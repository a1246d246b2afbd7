namespace KvStore.Client.Tests.Watching;

/// <summary>Tests how long a watch waits for an update before it tries another node.</summary>
public sealed class SilentWatchTests
{
    [Fact]
    public async Task An_established_watch_waits_three_bookmark_intervals_from_its_last_update()
    {
        var (cluster, clock) = (new ModelCluster(), new ManualTimeProvider());
        var (establishing, silence) = (TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(17));
        await using var client = new KvClient([ModelCluster.Address],
            new KvClientOptions { Transport = KvTransport.Unary, TimeProvider = clock }, _ => cluster);
        await using var batches = client
            .WatchAsync(KvRange.All, new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }).GetAsyncEnumerator();
        var ready = batches.MoveNextAsync();
        await Patiently.UntilAsync(() => cluster.IsCovered, "the watch is requested");
        await clock.UntilTimerIsSetAsync(establishing);
        cluster.ServeAll();
        Assert.True(await ready);

        clock.AdvanceTo(establishing);

        await clock.UntilTimerIsSetAsync(silence);
        Assert.False(cluster.HasUnansweredRequest);
    }
}
