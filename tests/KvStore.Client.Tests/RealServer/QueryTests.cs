namespace KvStore.Client.Tests.RealServer;

/// <summary>
/// Tests queries and compaction. The tests have their own node, because a compaction affects all keys of a range.
/// </summary>
public sealed class QueryTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task A_query_sorts_filters_and_counts_at_a_revision_across_pages()
    {
        await using var root = await node.ConnectAsync();
        var client = root.WithPrefix("a/");
        var revisions = new List<ulong>();
        foreach (var key in (string[])["c", "a", "d", "b"]) revisions.Add((await client.PutAsync(key, key)).Revision);
        await client.DeleteAsync("d");
        var options = new KvQueryOptions
        {
            Revision = revisions[3], SortBy = KvSortTarget.ModRevision, MinModRevision = revisions[1],
            Scan = new() { Order = KvScanOrder.Descending, Limit = 2, PageSize = 1 },
        };
        var found = await client.QueryAsync(KvRange.All, options);
        Assert.Equal(["b=b", "d=d"], found.Entries.Select(entry => $"{entry.KeyText}={entry.ValueText}"));
        Assert.Equal((2, 4, true, revisions[3]), (found.Count, found.TotalCount, found.More, found.Revision));
        var counted = await client.QueryAsync(KvRange.All, options with { CountOnly = true });
        Assert.Equal((3, 4, false), (counted.Count, counted.TotalCount, counted.More));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => root.QueryAsync(KvRange.All));
    }

    [Fact]
    public async Task A_compaction_concerns_the_range_of_its_key()
    {
        await using var client = await node.ConnectAsync();
        await client.PutAsync("u", "1");
        var kept = (await client.PutAsync("u", "2")).Revision;
        await client.CompactAsync(kept, "u");
        Assert.Equal(new KvRevisionBounds(kept, kept), await client.GetRevisionBoundsAsync("u"));
        Assert.Equal(0UL, (await client.GetRevisionBoundsAsync()).Oldest);
        await Assert.ThrowsAsync<KvCompactedException>(
            () => client.QueryAsync(KvRange.Single("u"), new() { Revision = kept - 1 }));
        await Assert.ThrowsAsync<KvCompactedException>(() => client.CompactAsync(kept, "u"));
        await Assert.ThrowsAsync<KvFutureRevisionException>(() => client.CompactAsync(kept + 1, "u"));
    }

    [Fact]
    public async Task A_watch_waits_for_a_future_revision()
    {
        await using var client = await node.ConnectAsync();
        var options = new KvWatchOptions
        {
            FromRevision = (await client.PutAsync("h", "0")).Revision + 3, AllowFutureRevision = true,
            Bookmarks = KvWatchBookmarks.Deliver,
        };
        await using var batches = client.WatchAsync(KvRange.Single("h"), options).GetAsyncEnumerator();
        await batches.MoveNextAsync();
        for (var i = 1; i <= 3; i++) await client.PutAsync("h", $"{i}");
        while (batches.Current.Events.Count == 0) await batches.MoveNextAsync();
        Assert.Equal("3", Assert.Single(batches.Current.Events).ValueText);
    }
}
