using System.Net;
using System.Security.Claims;
using System.Threading.RateLimiting;
using KvStore.Client;
using KvStore.Integrations.Tests.Snippets;
using KvStore.Integrations.Tests.Support;
using KvStore.RateLimiting;
using KvStore.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Integrations.Tests;

public sealed class RateLimitingTests(SharedNode node) : IClassFixture<SharedNode>
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly KvFixedWindowOptions Five = new() { PermitLimit = 5, Window = Hour, Timeout = Wait.Limit };

    [Fact]
    public async Task One_limit_holds_across_two_instances()
    {
        await using var first = RateLimitingSnippets.RateLimiting(CreateBuilder());
        await using var second = RateLimitingSnippets.RateLimiting(CreateBuilder());
        await Task.WhenAll(first.StartAsync(), second.StartAsync());
        using var browser = new Browser();
        var permitted = 0;
        await Parallel.ForAsync(0, 150, new ParallelOptions { MaxDegreeOfParallelism = 8 }, async (request, _) =>
        {
            using var response = await browser.VisitAsync(request % 2 == 0 ? first : second, "/");
            if (response.IsSuccessStatusCode) Interlocked.Increment(ref permitted);
            else Assert.Equal(HttpStatusCode.ServiceUnavailable, response.StatusCode);
        });
        Assert.Equal(100, permitted);
    }

    [Fact]
    public async Task Each_user_has_a_limit_and_the_global_limit_counts_each_request_once()
    {
        var builder = CreateBuilder();
        RateLimitingSnippets.RateLimitPerUser(builder);
        builder.Services.AddRateLimiter(limits => limits.UseKvStoreGlobalLimiter("all", Five with { PermitLimit = 6 }));
        await using var app = builder.Build();
        app.Use((context, next) =>
        {
            context.User = new(new ClaimsIdentity([new Claim(ClaimTypes.Name, context.Request.Query["user"]!)]));
            return next(context);
        });
        app.UseRateLimiter();
        app.MapGet("/", () => "exported").RequireRateLimiting("exports");
        await app.StartAsync();
        using var browser = new Browser();
        var responses = new List<HttpResponseMessage>();
        foreach (var user in (string[])["ann", "ann", "ann", "ann", "bob", new('x', 5000), "cid"])
            responses.Add(await browser.VisitAsync(app, $"/?user={user}"));
        Assert.Equal([200, 200, 200, 429, 200, 200, 429], responses.Select(response => (int)response.StatusCode));
        Assert.All(responses, response => Assert.Equal(!response.IsSuccessStatusCode,
            response.Headers.RetryAfter?.Delta is { TotalMinutes: > 30 and <= 60 }));
    }

    [Fact]
    public async Task The_callback_of_the_application_still_runs_and_its_own_header_takes_precedence()
    {
        var builder = CreateBuilder();
        builder.Services.AddRateLimiter(limits =>
        {
            limits.AddKvStoreLimiter("callback", Five with { PermitLimit = 1 });
            limits.OnRejected = (rejected, _) =>
            {
                rejected.HttpContext.Response.Headers.Append("Retry-After", "7");
                return ValueTask.CompletedTask;
            };
        });
        await using var app = builder.Build();
        app.UseRateLimiter();
        app.MapGet("/", () => "Hello").RequireRateLimiting("callback");
        await app.StartAsync();
        using var browser = new Browser();
        using var permitted = await browser.VisitAsync(app, "/");
        using var refused = await browser.VisitAsync(app, "/");
        Assert.Equal(["7"], refused.Headers.NonValidated["Retry-After"]);
    }

    [Fact]
    public async Task A_rejected_request_uses_no_permits_and_reports_when_to_retry()
    {
        await using var limiter = new KvFixedWindowRateLimiter(node.Client, "mixed", Five);
        Assert.True((await limiter.AcquireAsync(3)).IsAcquired);
        var rejected = await limiter.AcquireAsync(3);
        Assert.False(rejected.IsAcquired);
        Assert.True(rejected.TryGetMetadata(MetadataName.RetryAfter, out var retryAfter));
        Assert.InRange(retryAfter, Hour / 2, Hour);
        Assert.Equal(2, rejected.GetAllMetadata().Count());
        Assert.True((await limiter.AcquireAsync(0)).IsAcquired);
        Assert.True((await limiter.AcquireAsync(2)).IsAcquired);
        Assert.False((await limiter.AcquireAsync(0)).IsAcquired);
        var statistics = limiter.GetStatistics();
        Assert.Equal((0, 3, 2),
            (statistics.CurrentAvailablePermits, statistics.TotalSuccessfulLeases, statistics.TotalFailedLeases));
    }

    [Fact]
    public async Task Concurrent_requests_of_different_sizes_receive_exactly_the_limit()
    {
        var granted = await Task.WhenAll(Enumerable.Range(0, 60).Select(async request =>
        {
            await using var limiter =
                new KvFixedWindowRateLimiter(node.Client, "sizes", Five with { PermitLimit = 20 });
            var permits = request % 3 + 1;
            return (await limiter.AcquireAsync(permits)).IsAcquired ? permits : 0;
        }));
        Assert.Equal(20, granted.Sum());
    }

    [Fact]
    public async Task An_exhausted_window_causes_no_further_writes_and_its_expiry_opens_the_next()
    {
        var one = Five with { PermitLimit = 1 };
        await using var limiter = new KvFixedWindowRateLimiter(node.Client, "flood", one);
        Assert.False(limiter.AttemptAcquire().IsAcquired);
        Assert.True((await limiter.AcquireAsync()).IsAcquired);
        for (var i = 0; i < 10; i++) Assert.False((await limiter.AcquireAsync()).IsAcquired);
        Assert.Equal("1", await node.Client.GetStringAsync("ratelimits/flood/"));
        Assert.True(limiter.AttemptAcquire().TryGetMetadata(MetadataName.RetryAfter, out _));

        await using var brief =
            new KvFixedWindowRateLimiter(node.Client, "brief", one with { Window = TimeSpan.FromMilliseconds(200) });
        for (var window = 0; window < 2; window++)
        {
            Assert.True((await brief.AcquireAsync()).IsAcquired);
            await brief.AcquireAsync();
            await Wait.UntilDeletedAsync(node.Client, "ratelimits/brief/");
        }
    }

    [Fact]
    public async Task A_window_is_shared_with_the_increments_of_earlier_releases()
    {
        await using var limiter = new KvFixedWindowRateLimiter(node.Client, "earlier", Five);
        var write = new KvWriteOptions { TimeToLive = Hour / 2, KeepTimeToLive = true };
        await node.Client.IncrementAsync("ratelimits/earlier/", 2, write);
        Assert.True((await limiter.AcquireAsync(3)).IsAcquired);
        Assert.Equal(6, (await node.Client.IncrementAsync("ratelimits/earlier/", 1, write)).Value);
        Assert.True((await limiter.AcquireAsync()).TryGetMetadata(MetadataName.RetryAfter, out var retryAfter));
        Assert.InRange(retryAfter, Hour / 4, Hour / 2);
    }

    [Fact]
    public async Task The_fallback_decides_while_the_cluster_is_unavailable()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        await cluster.Nodes[0].KillAsync();
        foreach (var fallback in Enum.GetValues<KvRateLimiterFallback>())
        {
            await using var limiter = new KvFixedWindowRateLimiter(cluster.Client, "outage",
                Five with { Fallback = fallback, Timeout = TimeSpan.FromMilliseconds(100) });
            Assert.Equal(fallback == KvRateLimiterFallback.Permit, (await limiter.AcquireAsync()).IsAcquired);
        }
    }

    [Fact]
    public async Task The_fallback_decides_at_a_quota_and_on_a_full_disk()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        await cluster.Client.Keyspaces.SetQuotaAsync("default", 1);
        await using var rejecting = new KvFixedWindowRateLimiter(cluster.Client, "quota", Five);
        Assert.False((await rejecting.AcquireAsync()).IsAcquired);

        await using var full = await FullNode.StartAsync(cluster);
        await using var permitting = new KvFixedWindowRateLimiter(cluster.Client, "full",
            Five with { Fallback = KvRateLimiterFallback.Permit, Timeout = TimeSpan.FromMilliseconds(100) });
        Assert.True((await permitting.AcquireAsync()).IsAcquired);
    }

    [Fact]
    public async Task Invalid_input_is_refused_even_when_the_fallback_permits()
    {
        Assert.Throws<KvInvalidArgumentException>(
            () => new KvFixedWindowRateLimiter(node.Client, "none", Five with { PermitLimit = 0 }));
        await using var limiter =
            new KvFixedWindowRateLimiter(node.Client, "foreign", Five with { Fallback = KvRateLimiterFallback.Permit });
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await limiter.AcquireAsync(6));
        await node.Client.PutAsync("ratelimits/foreign/", "no number");
        await Assert.ThrowsAsync<KvPreconditionFailedException>(async () => await limiter.AcquireAsync(1));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(async () => await limiter.AcquireAsync(2));
    }

    private WebApplicationBuilder CreateBuilder()
    {
        var builder = node.CreateBuilder();
        builder.Services.AddSingleton<IKvClient>(
            node.Cluster.CreateClient(options => options.TimeProvider = new SlowClock()));
        return builder;
    }

    /// <summary>
    /// A clock that runs 24 times slower, so that the default timeout of 5 s in the snippets lasts two minutes.
    /// </summary>
    private sealed class SlowClock : TimeProvider
    {
        public override long GetTimestamp() => base.GetTimestamp() / 24;
    }
}
