using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>Watches and reads on a real node that keeps one second of history while its ranges change.</summary>
public sealed class MovingHistoryTests : IAsyncLifetime
{
    private KvTestCluster _cluster = null!;

    private KvClient Client => _cluster.Client;

    public async Task InitializeAsync() => _cluster = await KvTestCluster.StartAsync(
        new KvTestClusterOptions { ConfigureNode = node => node with { HistorySecondsKept = 1 } });

    public Task DisposeAsync() => _cluster.DisposeAsync().AsTask();

    [Theory]
    [InlineData(KvMergeMode.OnlyWithoutHistory)]
    [InlineData(KvMergeMode.DiscardHistory)]
    [Trait("Category", "Long")]
    public async Task A_watch_that_has_every_event_survives_a_split_a_move_and_a_merge(KvMergeMode mode)
    {
        using var limit = new CancellationTokenSource(Patiently.Limit);
        var interval = KvRange.Prefix("a");
        var start = new KvWatchOptions { ResumeFrom = (await Client.SnapshotAsync(interval)).ResumeToken };
        await using var watch = Client.WatchAsync(interval, start, limit.Token).GetAsyncEnumerator(limit.Token);
        var first = watch.MoveNextAsync();
        await Client.PutAsync("a1", "");
        Assert.True(await first);

        // Writes to other keys advance the compaction revision beyond the watch's last event.
        await Client.PutAsync("b", "");
        await CompactedAsync("b");
        await Client.Cluster.SplitRangeAsync("a5");
        await ExpectAsync("a1", "a7", "a7", "a7");
        await Client.Cluster.MoveRangeAsync((await RangeOfAsync("a7")).Id, (await RangeOfAsync("a1")).Group);
        await ExpectAsync("a1", "a7");
        if (mode == KvMergeMode.OnlyWithoutHistory) await Task.WhenAll(CompactedAsync("a1"), CompactedAsync("a7"));
        await MergeAsync("a1", "a7", mode);
        await ExpectAsync("a1", "a7");

        async Task ExpectAsync(params string[] keys)
        {
            foreach (var key in keys)
            {
                await Client.PutAsync(key, "");
                Assert.True(await watch.MoveNextAsync());
                Assert.Equal(key, Assert.Single(watch.Current.Events).KeyText);
            }
        }
    }

    [Fact]
    public async Task A_snapshot_and_its_resume_token_survive_a_merge_that_discards_no_history()
    {
        await Client.Cluster.SplitRangeAsync("a5");
        await Client.Cluster.MoveRangeAsync((await RangeOfAsync("a7")).Id, (await RangeOfAsync("a1")).Group);
        foreach (var key in (string[])["a1", "a7", "a7", "a7"]) await Client.PutAsync(key, "old");
        await Task.WhenAll(CompactedAsync("a1"), CompactedAsync("a7"));
        var snapshot = await Client.SnapshotAsync(KvRange.Prefix("a"));

        await MergeAsync("a1", "a7", KvMergeMode.OnlyWithoutHistory);

        Assert.Equal("old", (await snapshot.GetAsync("a1"))?.ValueText);
        Assert.Equal(["a1", "a7"], await snapshot.ScanAsync(KvRange.Prefix("a")).Select(e => e.KeyText).ToListAsync());
        using var limit = new CancellationTokenSource(Patiently.Limit);
        var options = new KvWatchOptions { ResumeFrom = snapshot.ResumeToken };
        var next = Client.WatchAsync(KvRange.Prefix("a"), options, limit.Token).FirstAsync(limit.Token);
        await Client.PutAsync("a1", "new");
        Assert.Equal("new", Assert.Single((await next).Events).ValueText);
    }

    private async Task MergeAsync(string key, string other, KvMergeMode mode) =>
        await Client.Cluster.MergeRangesAsync((await RangeOfAsync(key)).Id, (await RangeOfAsync(other)).Id, mode);

    private Task CompactedAsync(string key) => Patiently.UntilAsync(
        async () => await Client.GetRevisionBoundsAsync(key) is var bounds && bounds.Oldest == bounds.Newest,
        "the range has no history");

    private async Task<KvRangePlace> RangeOfAsync(KvBytes key) => (await Client.Cluster.MapAsync()).Ranges
        .Last(range => range.Keyspace == "default" && range.Keys.Start.Span.SequenceCompareTo(key.Span) <= 0);
}
