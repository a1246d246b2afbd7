using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Server.Tests.EndToEnd.Recipes;

[Collection(RecipeNode.Name)]
public sealed class EventStreamTests(SingleNode node)
{
    [Fact]
    public async Task A_batch_that_exceeds_the_transaction_limit_shrinks_until_one_event_alone_is_too_large()
    {
        await using var client = await node.ConnectAsync();
        var stream = new KvEventStream(client, "large");
        await stream.AppendAsync([.. Enumerable.Repeat<KvBytes>("", 101)]);

        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => stream.ConsumeAsync("copy", (tx, e) =>
        {
            tx.Put($"large-copy/{e.Version}", new byte[e.Version <= 100 ? 50_000 : 2 << 20]);
            return Task.CompletedTask;
        }));
        Assert.Equal(100, await stream.GetCheckpointAsync("copy"));
        Assert.Equal(100, await client.CountAsync("large-copy/"));
    }

    [Fact]
    public async Task Of_concurrent_appends_with_one_expected_version_only_one_commits_its_other_writes()
    {
        await using var client = await node.ConnectAsync();
        var stream = new KvEventStream(client, "outbox");
        var errors = await Task.WhenAll(Enumerable.Range(0, 4).Select(writer => Record.ExceptionAsync(() =>
            client.RunAsync(tx =>
            {
                tx.Put($"a-outbox/{writer}", "");
                return stream.AppendAsync(tx, [$"{writer}", "second"], expectedVersion: 0);
            }))));
        Assert.Equal(3, errors.Count(error => error is KvPreconditionFailedException));
        var winner = Array.IndexOf(errors, null);
        Assert.Equal($"a-outbox/{winner}", Assert.Single(await client.ScanAsync("a-outbox/").ToListAsync()).KeyText);
        Assert.Equal([new(1, $"{winner}"), new(2, "second")], await stream.ReadAsync().ToListAsync());
        Assert.Equal([new(2, "second")], await stream.ReadAsync(afterVersion: 1).ToListAsync());
    }

    [Fact]
    public async Task A_handler_that_throws_commits_neither_its_effects_nor_the_checkpoint()
    {
        await using var client = await node.ConnectAsync();
        var stream = new KvEventStream(client, "throwing");
        await stream.AppendAsync(["good", "bad"]);
        async Task HandleAsync(IKvTransactionContext tx, KvStreamEvent item)
        {
            await tx.IncrementAsync("a-throwing/count");
            if (item.Data == "bad") throw new FormatException();
        }

        await Assert.ThrowsAsync<FormatException>(() => stream.ConsumeBatchAsync("group", HandleAsync));
        Assert.Null(await client.GetAsync("a-throwing/count"));
        Assert.Equal(1, await stream.ConsumeBatchAsync("group", HandleAsync, batchSize: 1));
        Assert.Equal(1, await stream.GetCheckpointAsync("group"));
        Assert.Equal("1", await client.GetStringAsync("a-throwing/count"));
    }

    [Fact]
    public async Task Trimming_keeps_what_a_group_still_needs_and_versions_continue()
    {
        await using var client = await node.ConnectAsync();
        var stream = new KvEventStream(client, "trimmed");
        await stream.AppendAsync(["1", "2", "3", "4"]);
        await stream.ConsumeBatchAsync("slow", (_, _) => Task.CompletedTask, batchSize: 2);
        Assert.Equal(2, await stream.TrimAsync(long.MaxValue));
        Assert.Equal(2, await stream.ConsumeBatchAsync("new", (_, _) => Task.CompletedTask));
        Assert.True(await stream.DeleteGroupAsync("slow"));
        Assert.Equal(4, await stream.TrimAsync(long.MaxValue));
        Assert.Equal(5, await stream.AppendAsync(["5"], expectedVersion: 4));
        Assert.Equal([new(5, "5")], await stream.ReadAsync().ToListAsync());
    }

    [Fact]
    public async Task A_consumer_follows_the_stream_and_continues_after_it_lost_its_lock()
    {
        await using var client = await node.ConnectAsync();
        var stream = new KvEventStream(client, "followed");
        using var stop = new CancellationTokenSource(RecipeNode.TimeLimit);
        var consumer = stream.ConsumeAsync("group", async (tx, item) =>
            tx.Put("a-followed/all", await tx.GetStringAsync("a-followed/all") + item.Data),
            cancellationToken: stop.Token);
        await using var changes = client
            .WatchAsync("a-followed/", new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver }, stop.Token)
            .GetAsyncEnumerator(stop.Token);
        await changes.MoveNextAsync();
        async Task<string> AppendAsync(string data)
        {
            await stream.AppendAsync([data]);
            do await changes.MoveNextAsync();
            while (changes.Current.Events.Count == 0);
            return changes.Current.Events[0].Entry.ValueText;
        }

        Assert.Equal("a", await AppendAsync("a"));
        await RecipeNode.RevokeAsync(client, "stream/followed/groups/group");
        Assert.Equal("ab", await AppendAsync("b"));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => consumer);
    }
}
