namespace KvStore.Client.Tests.CrossRange;

public sealed class SnapshotTests(SingleNode node) : CrossRangeTest(node)
{
    [Fact]
    public async Task A_snapshot_does_not_show_later_writes()
    {
        await StoreAsync("1", "a", "h1", "h2", "h3", "u");
        var snapshot = await Client.SnapshotAsync();
        await StoreAsync("2", "a", "h3", "o");
        await Client.DeleteAsync("u");
        Assert.Equal(["1", null, "1"], (await snapshot.GetAsync(["a", "o", "u"])).Select(entry => entry?.ValueText));
        Assert.Equal("a=1 h1=1 h2=1 h3=1 u=1",
            await TextAsync(snapshot.ScanAsync(KvRange.All, new KvScanOptions { PageSize = 1 })));
        var lastKeys =
            new KvScanOptions { Order = KvScanOrder.Descending, Limit = 3, Content = KvScanContent.KeysOnly };
        Assert.Equal("u= h3= h2=", await TextAsync(snapshot.ScanAsync(KvRange.All, lastKeys)));
        Assert.Equal(4, await snapshot.CountAsync(KvRange.From("b")));
        Assert.Equal((await snapshot.GetAsync("u"))?.ModRevision, snapshot.RevisionOf("u"));
    }

    [Fact]
    public async Task A_read_of_several_keys_refuses_an_empty_key() =>
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.GetAsync(["a", ""]));

    [Fact]
    public async Task Reads_must_stay_within_the_intervals_of_the_snapshot()
    {
        await StoreAsync("1", "a", "h", "o", "u");
        var snapshot = await Client.SnapshotAsync([new("i", "p"), KvRange.Single("u"), new("b", "i"), new("c", "d")]);
        Assert.Equal("h=1 o=1", await TextAsync(snapshot.ScanAsync(new KvRange("b", "p"))));
        Assert.Equal("1", await snapshot.GetStringAsync("u"));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(async () => await snapshot.GetAsync("a"));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => TextAsync(snapshot.ScanAsync(KvRange.From("b"))));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => snapshot.CountAsync("u"));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Client.SnapshotAsync(new KvRange("b", "a")));
    }

    [Fact]
    public async Task A_watch_from_the_resume_token_delivers_exactly_the_later_changes()
    {
        await StoreAsync("before", "a", "h", "u");
        var token = KvResumeToken.Parse((await Client.SnapshotAsync()).ResumeToken.ToString());
        await StoreAsync("after", "a", "h", "o", "u");
        Assert.Equal(["a=after", "h=after", "o=after", "u=after"], await ChangesAsync(Client, token, 4));
    }

    [Fact]
    public async Task A_snapshot_of_a_new_cluster_stays_empty_and_fails_once_it_is_older_than_the_history()
    {
        var own = new SingleNode();
        own.Options = own.Options with { HistoryRevisionsKept = 100 };
        await own.InitializeAsync();
        try
        {
            await using var client = await own.ConnectAsync();
            var empty = await client.SnapshotAsync();
            await client.PutAsync("a", "1");
            Assert.Null(await empty.GetAsync("a"));
            Assert.Equal("", await TextAsync(empty.ScanAsync(KvRange.All)));
            Assert.Equal(["a=1"], await ChangesAsync(client, empty.ResumeToken, 1));

            var snapshot = await client.SnapshotAsync();
            var attempts = await client.RunAsync(async tx =>
            {
                // A compaction must not cause a conflict on a key that was read, or on a range that was never written.
                await tx.IncrementAsync("a");
                await tx.CountAsync("u");
                await Patiently.UntilAsync(async () =>
                {
                    await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => client.IncrementAsync("b").AsTask()));
                    return await Record.ExceptionAsync(async () => await snapshot.GetAsync("a")) is not null;
                }, "the history is compacted");
                return tx.Attempt;
            });
            Assert.Equal(1, attempts);
            var old = await Assert.ThrowsAsync<KvCompactedException>(async () => await snapshot.GetAsync("a"));
            Assert.Contains("take a new snapshot", old.Message, StringComparison.Ordinal);
            await Assert.ThrowsAsync<KvCompactedException>(() => TextAsync(snapshot.ScanAsync(KvRange.All)));
            await Assert.ThrowsAsync<KvCompactedException>(() => snapshot.CountAsync(KvRange.All));
        }
        finally
        {
            await own.DisposeAsync();
        }
    }

    private static async Task<IEnumerable<string>> ChangesAsync(KvClient client, KvResumeToken token, int count)
    {
        using var timeLimit = new CancellationTokenSource(Patiently.Limit);
        var events = await client.WatchAsync(KvRange.All, new KvWatchOptions { ResumeFrom = token }, timeLimit.Token)
            .SelectMany(batch => batch.Events).Take(count).ToListAsync();
        return events.Select(each => $"{each.Entry.KeyText}={each.Entry.ValueText}").Order(StringComparer.Ordinal);
    }
}
