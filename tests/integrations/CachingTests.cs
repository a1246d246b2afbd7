using System.Buffers;
using KvStore.Caching;
using KvStore.Client;
using KvStore.DataProtection;
using KvStore.Integrations.Tests.Snippets;
using KvStore.Integrations.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Integrations.Tests;

public sealed class CachingTests(SharedNode node) : IClassFixture<SharedNode>
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1), Minute = TimeSpan.FromMinutes(1);
    private static readonly DistributedCacheEntryOptions Forever = new();

    private readonly ManualClock _clock = new();

    private KvDistributedCache Cache => new(node.Client, new() { ExtensionTimeout = Wait.Limit }, _clock);

    [Fact]
    public async Task Two_instances_share_session_state_and_cached_values()
    {
        await using var first = await StartInstanceAsync("first");
        await using var second = await StartInstanceAsync("second");
        using var browser = new Browser();
        Assert.Equal("1", await browser.ReadAsync(first, "/visits"));
        Assert.Equal("2", await browser.ReadAsync(second, "/visits"));
        Assert.Equal("3", await browser.ReadAsync(first, "/visits"));

        // Use SetAsync, because GetOrCreateAsync would write to the distributed cache only in the background.
        await first.Services.GetRequiredService<HybridCache>().SetAsync("price", "set by first");
        Assert.Equal("set by first", await browser.ReadAsync(second, "/cached/price"));
        Assert.Equal("computed by second", await browser.ReadAsync(second, "/cached/other"));
        await second.Services.GetRequiredService<HybridCache>().RemoveAsync("price");
        Assert.False(await node.Client.ExistsAsync("cache/price"));
    }

    [Theory]
    [InlineData("", 0)]
    [InlineData("a/b ü", 3)]
    [InlineData("large", 1536 * 1024 - 17)]
    public async Task Arrays_and_buffers_round_trip_synchronously_and_asynchronously(string key, int length)
    {
        var value = new byte[length];
        new Random(length).NextBytes(value);
        var buffer = new ArrayBufferWriter<byte>();
        Assert.Null(await Cache.GetAsync(key));
        Assert.False(await Cache.TryGetAsync(key, buffer));
        await Cache.RefreshAsync(key);

        await Cache.SetAsync(key, new ReadOnlySequence<byte>(value), Forever);
        Assert.Equal(value, Cache.Get(key));
        Cache.Remove(key);
        Assert.False(Cache.TryGet(key, buffer));

        Cache.Set(key, value, Forever);
        Assert.True(await Cache.TryGetAsync(key, buffer));
        Assert.Equal(value, buffer.WrittenSpan.ToArray());
    }

    [Fact]
    public Task A_synchronous_call_works_in_the_continuation_of_another_call() => Task.Run(async () =>
    {
        await Cache.SetAsync("nested", [1], Forever);
        Assert.Equal([1], Cache.Get("nested"));
    });

    [Theory]
    [InlineData("absolute")]
    [InlineData("sliding")]
    public async Task The_cluster_deletes_an_expired_entry(string kind)
    {
        var soon = TimeSpan.FromMilliseconds(100);
        await Cache.SetAsync(kind, [1], kind == "sliding"
            ? new() { SlidingExpiration = soon } : new() { AbsoluteExpirationRelativeToNow = soon });
        await Wait.UntilDeletedAsync(node.Client, $"cache/{kind}");
        Assert.Null(await Cache.GetAsync(kind));
    }

    [Fact]
    public async Task An_entry_is_missing_from_its_absolute_expiration_on_even_if_its_key_remains()
    {
        await Cache.SetAsync("deadline", [1], new() { AbsoluteExpiration = _clock.Now + Hour });
        _clock.Now += Hour - TimeSpan.FromTicks(1);
        Assert.NotNull(await Cache.GetAsync("deadline"));
        _clock.Now += TimeSpan.FromTicks(1);
        Assert.Null(await Cache.GetAsync("deadline"));
        Assert.Equal(1UL, (await StoredAsync("deadline")).Version);
    }

    [Fact]
    public async Task Reads_and_refreshes_extend_a_sliding_entry_but_not_beyond_its_absolute_expiration()
    {
        await Cache.SetAsync("slides", [7],
            new() { SlidingExpiration = 10 * Hour, AbsoluteExpirationRelativeToNow = 100 * Hour });
        Assert.Equal([7], await Cache.GetAsync("slides"));
        Assert.Equal(1UL, (await StoredAsync("slides")).Version);

        await node.Client.SetTimeToLiveAsync("cache/slides", Hour);
        Assert.Equal([7], await Cache.GetAsync("slides"));
        Assert.InRange((await StoredAsync("slides")).TimeToLive!.Value, 10 * Hour, 10.5 * Hour);

        _clock.Now += 96 * Hour;
        await node.Client.SetTimeToLiveAsync("cache/slides", Hour);
        await Cache.RefreshAsync("slides");
        Assert.InRange((await StoredAsync("slides")).TimeToLive!.Value, 4 * Hour, 4.2 * Hour);

        _clock.Now += 4 * Hour;
        Assert.Null(await Cache.GetAsync("slides"));
    }

    [Fact]
    public async Task An_extension_does_not_undo_a_concurrent_write()
    {
        await Cache.SetAsync("raced", [1], new() { SlidingExpiration = Hour });
        await node.Client.SetTimeToLiveAsync("cache/raced", 30 * Minute);
        // The cache reads the clock after it reads the entry and before it extends the TTL. This fake clock overwrites
        // the entry at that point.
        var clock = new ClockWithAction(() => Cache.Set("raced", [2], Forever));
        var racing = new KvDistributedCache(node.Client, null, clock);
        Assert.Equal([1], await racing.GetAsync("raced"));
        Assert.Null((await StoredAsync("raced")).TimeToLive);
        Assert.Equal([2], await Cache.GetAsync("raced"));
    }

    [Fact]
    public async Task A_sliding_entry_is_returned_even_if_it_cannot_be_extended()
    {
        var cache = new KvDistributedCache(node.Client);
        await cache.SetAsync("full", [1], new() { SlidingExpiration = 10 * Hour });
        await node.Client.SetTimeToLiveAsync("cache/full", Hour);
        await using (await FullNode.StartAsync(node.Cluster))
        {
            Assert.Equal([1], cache.Get("full"));
            // Unlike a get, a refresh throws if it cannot extend the TTL. The check is skipped if the disk is so large
            // that the node has accepted the write.
            if ((await StoredAsync("full")).TimeToLive <= Hour)
                await Assert.ThrowsAnyAsync<KvException>(() => cache.RefreshAsync("full"));
            Assert.True(cache.TryGet("full", new ArrayBufferWriter<byte>()));
        }

        using var limit = new CancellationTokenSource(Wait.Limit);
        while ((await StoredAsync("full")).TimeToLive <= Hour) await cache.GetAsync("full", limit.Token);
    }

    [Fact]
    public async Task Expirations_beyond_the_longest_TTL_mean_never()
    {
        DistributedCacheEntryOptions[] extremes =
        [
            new() { SlidingExpiration = TimeSpan.MaxValue }, new() { AbsoluteExpiration = DateTimeOffset.MaxValue },
            new() { AbsoluteExpirationRelativeToNow = TimeSpan.MaxValue },
        ];
        foreach (var options in extremes)
        {
            await Cache.SetAsync("extreme", [1], options);
            Assert.Equal([1], await Cache.GetAsync("extreme"));
            Assert.Null((await StoredAsync("extreme")).TimeToLive);
        }
    }

    [Fact]
    public async Task Invalid_input_is_refused_with_its_cause()
    {
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            () => Cache.SetAsync("past", [1], new() { AbsoluteExpiration = _clock.Now }));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Cache.SetAsync("huge", new byte[2 << 20], Forever));
        await Assert.ThrowsAsync<ArgumentNullException>(() => Cache.GetAsync(null!));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Cache.GetAsync("a", new CancellationToken(true)));
        Assert.Throws<KvInvalidArgumentException>(() => new KvDistributedCache(node.Client, new() { Prefix = "x" }));

        await node.Client.PutAsync("cache/foreign", "written by another program");
        var foreign = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => Cache.GetAsync("foreign"));
        Assert.Contains("'cache/foreign'", foreign.Message);

        await using var services = node.CreateServices(all => all.AddKvStoreCache(cache => cache.ClientName = "other"));
        var missing = Assert.Throws<InvalidOperationException>(services.GetRequiredService<IDistributedCache>);
        Assert.Contains("AddKeyedKvStoreClient(\"other\"", missing.Message);
    }

    [Fact]
    public async Task The_cache_replaces_the_memory_cache_and_uses_a_named_client()
    {
        await using var services = node.CreateServices(all => all.AddDistributedMemoryCache()
            .AddKeyedKvStoreClient("other", node.Cluster.ConnectionString, client => client.DefaultKeyspace = "etcd")
            .AddKvStoreCache(cache => (cache.ClientName, cache.Prefix) = ("other", "shop/cache/")));
        await services.GetRequiredService<IDistributedCache>().SetStringAsync("named", "value");
        Assert.True(await node.Client.Keyspace("etcd").ExistsAsync("shop/cache/named"));
    }

    private async Task<KvEntry> StoredAsync(string key) => (await node.Client.GetAsync($"cache/{key}"))!.Value;

    private async Task<WebApplication> StartInstanceAsync(string name)
    {
        var builder = node.CreateBuilder();
        CachingSnippets.Caching(builder);
        CachingSnippets.CacheUsers(builder);
        builder.Services.AddDataProtection().PersistKeysToKvStore();
        var app = builder.Build();
        app.UseSession();
        app.MapGet("/visits", async (HttpContext context) =>
        {
            await context.Session.LoadAsync();
            var visits = (context.Session.GetInt32("visits") ?? 0) + 1;
            context.Session.SetInt32("visits", visits);
            await context.Session.CommitAsync();
            return visits;
        });
        app.MapGet("/cached/{key}", (string key, HybridCache cache) =>
            cache.GetOrCreateAsync(key, _ => ValueTask.FromResult($"computed by {name}")));
        await app.StartAsync();
        return app;
    }

    private sealed class ClockWithAction(Action action) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow()
        {
            action();
            return base.GetUtcNow();
        }
    }
}
