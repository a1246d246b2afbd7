using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>The TTL of keys, with the real SDK and a real node.</summary>
public sealed class KeyTtlTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1), Day = TimeSpan.FromDays(1);
    private static readonly KvWriteOptions ForAnHour = new() { TimeToLive = Hour };
    private static readonly KvWriteOptions KeepOrADay = new() { TimeToLive = Day, KeepTimeToLive = true };

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task Every_write_sets_keeps_and_clears_a_ttl(KvTransport transport)
    {
        await using var client = await node.ConnectAsync(transport: transport);
        Func<string, KvWriteOptions, Task>[] writes =
        [
            async (key, options) => await client.PutAsync(key, "1", options),
            async (key, options) => await client.IncrementAsync(key, 1, options),
            async (key, options) => await client.CompareAndSwapAsync(key,
                KvExpectation.ModRevision((await client.GetAsync(key))?.ModRevision ?? 0), "1", options),
            async (key, options) => await client.Transaction().Then(PutOf(key, options)).CommitAsync(),
        ];
        foreach (var (index, write) in writes.Index())
        {
            var key = $"write/{transport}/{index}";
            await write(key, KeepOrADay);
            AssertAbout(Day, await client.GetAsync(key));
            await write(key, ForAnHour);
            await write(key, KeepOrADay);
            await write(key, new KvWriteOptions { KeepTimeToLive = true });
            AssertAbout(Hour, await client.GetAsync(key));

            // Only an increment keeps the TTL by default.
            await write(key, new KvWriteOptions { ClearTimeToLive = index == 1 });
            Assert.Null((await client.GetAsync(key))!.Value.TimeToLive);
        }
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task Every_read_reports_the_remaining_ttl(KvTransport transport)
    {
        await using var client = await node.ConnectAsync(transport: transport);
        var key = $"read/{transport}";
        await client.PutAsync(key, "1", ForAnHour);
        AssertAbout(Hour, await client.GetAsync(key, new KvReadOptions { Consistency = KvConsistency.Stale }));
        AssertAbout(Hour, await client.ScanAsync(key).SingleAsync());
        AssertAbout(Hour,
            await client.ScanAsync(key, new KvScanOptions { Content = KvScanContent.KeysOnly }).SingleAsync());
        AssertAbout(Hour, (await client.CompareAndSwapAsync(key, "other", "2")).Current);
        AssertAbout(Hour, (await client.Transaction().Then(KvOperation.Get(key)).CommitAsync()).Get(0).Entry);
    }

    [Fact]
    public async Task A_ttl_is_extended_and_cleared_without_changing_the_value()
    {
        await using var client = await node.ConnectAsync();
        Assert.False(await client.SetTimeToLiveAsync("extended", Day));
        await client.PutAsync("extended", "value", ForAnHour);
        Assert.True(await client.SetTimeToLiveAsync("extended", Day));
        AssertAbout(Day, await client.GetAsync("extended"));
        Assert.True(await client.SetTimeToLiveAsync("extended", null));
        var entry = (await client.GetAsync("extended"))!.Value;
        Assert.Equal(("value", null), (entry.ValueText, entry.TimeToLive));
    }

    [Fact]
    public async Task A_watch_sees_the_expiry_as_a_deletion()
    {
        await using var client = await node.ConnectAsync();
        using var limit = new CancellationTokenSource(Patiently.Limit);
        var put = await client.PutAsync("expiring", "1", new KvWriteOptions { TimeToLive = TimeSpan.FromTicks(1) });
        var watch = new KvWatchOptions { FromRevision = put.Revision + 1 };
        var batch = await client.WatchAsync(KvRange.Single("expiring"), watch, limit.Token).FirstAsync(limit.Token);
        Assert.Equal(KvWatchEventKind.Delete, Assert.Single(batch.Events).Kind);
        Assert.Null(await client.GetAsync("expiring"));
    }

    [Fact]
    public async Task A_ttl_that_cannot_apply_is_refused_instead_of_ignored()
    {
        await using var client = await node.ConnectAsync();
        Func<Task>[] calls =
        [
            async () => await client.PutAsync("bad", "1", new KvWriteOptions { TimeToLive = TimeSpan.Zero }),
            async () => await client.PutAsync("bad", "1", new KvWriteOptions { TimeToLive = TimeSpan.MaxValue }),
            async () => await client.PutAsync("bad", "1", ForAnHour with { Lease = new KvLeaseId(1) }),
            async () => await client.DeleteAsync("bad", ForAnHour),
            async () => await client.CompareAndDeleteAsync("bad", "1", ForAnHour),
            async () => await client.Transaction().Then(KvOperation.Put("bad", "1")).CommitAsync(ForAnHour),
            async () => await client.Transaction().Then(KvOperation.Get("bad").WithTimeToLive(Hour)).CommitAsync(),
        ];
        foreach (var call in calls)
        {
            var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(call);
            Assert.Contains("TTL", refusal.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Rewriting_a_key_with_the_lease_overload_does_not_fill_the_lease_table()
    {
        var small = new SingleNode();
        small.Options = small.Options with { LeaseMebibytesMax = 1 };
        await small.InitializeAsync();
        try
        {
            await using var client = await small.ConnectAsync();
            // The lease table has room for only 4,096 leases, so these 4,200 puts would fill it if each left a lease
            // behind.
            await Parallel.ForAsync(0, 4200, new ParallelOptions { MaxDegreeOfParallelism = 100 },
                async (_, token) => await client.PutAsync("heartbeat", "alive", Hour, token));
            Assert.Equal([(await client.GetAsync("heartbeat"))!.Value.Lease],
                await client.Leases.ListAsync().ToListAsync());
            await client.DeleteAsync("heartbeat");
            Assert.Empty(await client.Leases.ListAsync().ToListAsync());
        }
        finally
        {
            await small.DisposeAsync();
        }
    }

    private static KvOperation PutOf(string key, KvWriteOptions options)
    {
        var put = KvOperation.Put(key, "1");
        if (options.TimeToLive is { } ttl) put = put.WithTimeToLive(ttl);
        return options.KeepTimeToLive ? put.KeepingTimeToLive() : put;
    }

    private static void AssertAbout(TimeSpan expected, KvEntry? entry) =>
        Assert.InRange(Assert.NotNull(entry?.TimeToLive), expected * 0.75, expected + TimeSpan.FromSeconds(1));
}
