using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Cli.Tests;

/// <summary>A second client splits and moves ranges of a real node, so the client under test has a stale map.</summary>
public sealed class MovingRangeClientTests(MovingRangeNode node) : IClassFixture<MovingRangeNode>, IAsyncLifetime
{
    private readonly KvClient _client = node.Cluster.CreateClient();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _client.DisposeAsync().AsTask();

    [Fact]
    public async Task Writers_apply_once_and_watchers_see_every_write()
    {
        string[] keys = ["a1", "a4", "a7"];
        var interval = KvRange.Prefix("a");
        var start = new KvWatchOptions { ResumeFrom = (await _client.SnapshotAsync(interval)).ResumeToken };
        using var stop = new CancellationTokenSource();
        var watching = WatchAsync();
        var writers = Task.WhenAll(keys.Select(CountAsync));

        await node.SplitAsync("a3");
        await node.MoveAsync("a1");
        await node.SplitAsync("a6");
        await stop.CancelAsync();
        var counts = await writers;
        foreach (var key in keys) await _client.DeleteAsync(key);

        foreach (var events in (List<KvWatchEvent>[])[await watching, await WatchAsync()])
            foreach (var (key, count) in keys.Zip(counts))
                Assert.Equal(Enumerable.Range(1, count).Select(n => $"{n}"),
                    events.Where(each => each.KeyText == key).SkipLast(1).Select(each => each.ValueText));

        async Task<int> CountAsync(string key)
        {
            for (var count = 1; ; count++)
            {
                var isLast = stop.IsCancellationRequested;
                Assert.Equal(count, (await _client.IncrementAsync(key)).Value);
                if (isLast) return count;
            }
        }

        async Task<List<KvWatchEvent>> WatchAsync()
        {
            using var limit = new CancellationTokenSource(Patiently.Limit);
            var (events, deleted) = (new List<KvWatchEvent>(), 0);
            await foreach (var batch in _client.WatchAsync(interval, start, limit.Token))
            {
                events.AddRange(batch.Events);
                deleted += batch.Events.Count(each => each.Kind != KvWatchEventKind.Put);
                if (deleted == keys.Length) break;
            }
            return events;
        }
    }

    [Theory]
    [InlineData("b", KvScanOrder.Ascending, false)]
    [InlineData("c", KvScanOrder.Descending, false)]
    [InlineData("d", KvScanOrder.Ascending, true)]
    [InlineData("e", KvScanOrder.Descending, true)]
    public async Task A_scan_keeps_its_revision(string prefix, KvScanOrder order, bool learnsOfSplit)
    {
        var keys = await FillAsync(prefix, "old");
        var seen = new List<string>();
        await foreach (var entry in _client.ScanAsync(prefix, new KvScanOptions { PageSize = 2, Order = order }))
        {
            seen.Add($"{entry.KeyText}={entry.ValueText}");
            if (seen.Count > 1) continue;
            await node.SplitAsync($"{prefix}4");
            await FillAsync(prefix, "new");
            if (learnsOfSplit) await _client.GetAsync(keys[0]);
        }
        if (order == KvScanOrder.Descending) seen.Reverse();
        Assert.Equal(keys.Select(key => $"{key}=old"), seen);
    }

    [Fact]
    public async Task A_snapshot_and_the_reads_of_backups_survive_a_split()
    {
        var keys = await FillAsync("h", "old");
        var snapshot = await _client.SnapshotAsync("h");
        var taken = Assert.Single(await _client.Cluster.History.SnapshotAsync(new(["default"], KvRange.Prefix("h"))));
        await node.SplitAsync("h4");
        await node.MoveAsync("h0");
        await FillAsync("h", "new");

        Assert.Equal("old", await snapshot.GetStringAsync("h0"));
        Assert.Equal(keys.Length, await snapshot.CountAsync("h"));
        AssertOld(await snapshot.ScanAsync("h").ToListAsync());
        AssertOld(await _client.Cluster.History.ScanAsync(taken, KvRange.Prefix("h")).ToListAsync());
        AssertOld(await _client.Cluster.ReadRangeAsync(taken.Range, taken.Revision)
            .SelectMany(part => part.Entries).ToListAsync());
        var replaced = await Assert.ThrowsAsync<KvUnavailableException>(
            async () => await _client.Cluster.ReadRangeAsync(taken.Range).FirstAsync());
        Assert.True(replaced.IsRangeReplaced);

        void AssertOld(List<KvEntry> entries) =>
            Assert.Equal(keys.Select(key => (key, "old")), entries.Select(entry => (entry.KeyText, entry.ValueText)));
    }

    [Fact]
    public async Task An_unordered_read_follows_the_writes_and_resumes_after_a_split()
    {
        string[] keys = ["zone7", "zone1", "zone8", "zone2"];
        foreach (var key in keys) await _client.PutAsync(key, new byte[200_000]);
        var scope = new KvSnapshotScope(["default"], KvRange.Prefix("zone"));
        var taken = Assert.Single(await _client.Cluster.History.SnapshotAsync(scope));
        var parts = await _client.Cluster.ReadRangeUnorderedAsync(taken.Range, taken.Revision).ToListAsync();
        await node.SplitAsync("zone4");
        await node.MoveAsync("zone1");

        var resume = parts.Single(part => part.Entries.Any(entry => entry.KeyText == keys[0])).Resume;
        var rest = await _client.Cluster.ReadRangeUnorderedAsync(taken.Range, taken.Revision, resume).ToListAsync();

        Assert.Equal(keys, KeysOf(parts));
        Assert.Equal([keys[1], keys[3], keys[2]], KeysOf(rest));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            async () => await _client.Cluster.ReadRangeUnorderedAsync(taken.Range, taken.Revision, "x").FirstAsync());

        IEnumerable<string> KeysOf(List<KvRangePart> read) =>
            read.SelectMany(part => part.Entries).Select(entry => entry.KeyText).Where(keys.Contains);
    }

    [Fact]
    public async Task A_transaction_whose_scan_is_cut_by_a_split_runs_again()
    {
        await FillAsync("o", "old");
        await _client.RunAsync(async transaction =>
        {
            var count = await transaction.CountAsync("o");
            if (transaction.Attempt == 1)
            {
                await node.SplitAsync("o4");
                await node.Cluster.Client.DeleteAsync("o7");
            }
            transaction.Put("n-count", $"{count}");
        });
        Assert.Equal("7", await _client.GetStringAsync("n-count"));
    }

    [Fact]
    public async Task A_lease_keeps_its_keys_when_they_move()
    {
        var lease = await _client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1), new() { NearKey = "u1" });
        foreach (var key in (string[])["u1", "u7"])
            await _client.PutAsync(key, "", new KvWriteOptions { Lease = lease });
        await node.SplitAsync("u4");
        await node.MoveAsync("u1");
        Assert.Equal(2, await _client.CountAsync("u"));

        await _client.Leases.RevokeAsync(lease);
        await Patiently.UntilAsync(async () => await _client.CountAsync("u") == 0, "the keys are deleted");
    }

    private async Task<string[]> FillAsync(string prefix, string value)
    {
        string[] keys = [.. Enumerable.Range(0, 8).Select(n => $"{prefix}{n}")];
        await Task.WhenAll(keys.Select(key => node.Cluster.Client.PutAsync(key, value).AsTask()));
        return keys;
    }
}
