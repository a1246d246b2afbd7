using System.Net;
using System.Security.Claims;
using System.Security.Cryptography;
using System.Xml.Linq;
using KvStore.Client;
using KvStore.DataProtection;
using KvStore.Integrations.Tests.Snippets;
using KvStore.Integrations.Tests.Support;
using KvStore.Testing;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace KvStore.Integrations.Tests;

public sealed class DataProtectionTests(SharedNode node) : IClassFixture<SharedNode>
{
    [Fact]
    public async Task A_cookie_from_one_instance_is_valid_on_the_other()
    {
        await using var first = await StartInstanceAsync("dataprotection/");
        await using var second = await StartInstanceAsync("dataprotection/");
        await using var unrelated = await StartInstanceAsync("dataprotection/unrelated/");
        using var browser = new Browser();
        Assert.Equal(HttpStatusCode.Unauthorized, (await browser.VisitAsync(second, "/me")).StatusCode);
        await browser.ReadAsync(first, "/sign-in");
        Assert.Equal("ada", await browser.ReadAsync(second, "/me"));
        Assert.Equal(HttpStatusCode.Unauthorized, (await browser.VisitAsync(unrelated, "/me")).StatusCode);
        Assert.Single(second.Services.GetRequiredService<IKeyManager>().GetAllKeys());
    }

    [Fact]
    public void A_revocation_reaches_other_instances_and_revoked_keys_can_be_deleted()
    {
        using var first = Ring("revoked/");
        var secret = first.GetDataProtector("test").Protect("secret");
        var keys = (XmlKeyManager)first.GetRequiredService<IKeyManager>();
        var revoked = Assert.Single(keys.GetAllKeys());
        keys.RevokeKey(revoked.KeyId, "It has leaked.");

        using var second = Ring("revoked/");
        var error = Assert.Throws<CryptographicException>(() => second.GetDataProtector("test").Unprotect(secret));
        Assert.Contains("revoked", error.Message);

        Assert.True(keys.DeleteKeys(key => key.IsRevoked));
        var successor = Assert.Single(second.GetRequiredService<IKeyManager>().GetAllKeys());
        Assert.NotEqual(revoked.KeyId, successor.KeyId);
    }

    [Fact]
    public async Task A_new_instance_loads_the_key_ring_on_a_full_disk()
    {
        await using var first = Ring("full/");
        var secret = first.GetDataProtector("test").Protect("secret");
        await using var full = await FullNode.StartAsync(node.Cluster);
        await using var second = Ring("full/");
        Assert.Equal("secret", second.GetDataProtector("test").Unprotect(secret));
    }

    [Fact]
    public async Task A_reload_in_an_outage_returns_the_last_known_keys_and_revocations()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        var clock = new RacingClock();
        await using var client =
            KvClient.Create(cluster.ConnectionString, new() { Timeout = Wait.Limit, TimeProvider = clock });
        await using var running = Ring("outage/", client);
        running.GetDataProtector("test").Protect("secret");
        var keys = running.GetRequiredService<IKeyManager>();
        keys.RevokeKey(Assert.Single(keys.GetAllKeys()).KeyId, "It has leaked.");

        await cluster.Nodes[0].KillAsync();
        clock.IsRacing = true;
        Assert.True(Assert.Single(keys.GetAllKeys()).IsRevoked);
        await using var starting = Ring("outage/", client);
        Assert.ThrowsAny<KvException>(starting.GetRequiredService<IKeyManager>().GetAllKeys);
    }

    [Fact]
    public async Task A_reload_that_failed_in_an_outage_is_repeated_after_two_minutes()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        var (clock, retry) = (new RacingClock(), new ManualTimer());
        await using var client =
            KvClient.Create(cluster.ConnectionString, new() { Timeout = Wait.Limit, TimeProvider = clock });
        await using var running = node.CreateServices(all => all.AddSingleton<IKvClient>(client)
            .AddSingleton<TimeProvider>(retry).AddDataProtection().PersistKeysToKvStore(ring => ring.Prefix = "late/"));
        var protector = running.GetDataProtector("test");
        var secret = protector.Protect("secret");
        await using var other = Ring("late/", client);
        var keys = other.GetRequiredService<IKeyManager>();
        keys.RevokeKey(Assert.Single(keys.GetAllKeys()).KeyId, "It has leaked.");

        await cluster.Nodes[0].KillAsync();
        clock.IsRacing = true;
        Assert.False(Assert.Single(running.GetRequiredService<IKeyManager>().GetAllKeys()).IsRevoked);
        clock.IsRacing = false;
        await cluster.Nodes[0].RestartAsync();
        Assert.Equal("secret", protector.Unprotect(secret));

        Assert.Equal(TimeSpan.FromMinutes(2), retry.DueTime);
        retry.Fire();
        // Using the protector starts a background reload of the key ring, which finds the revoked key and creates a new
        // one.
        protector.Protect("secret");
        using var limit = new CancellationTokenSource(Wait.Limit);
        var options = new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver };
        await foreach (var _ in client.WatchAsync(KvRange.Prefix("late/"), options, limit.Token))
            if (keys.GetAllKeys().Count > 1) break;
        Assert.Single(keys.GetAllKeys(), key => !key.IsRevoked);
    }

    [Fact]
    public async Task Elements_are_never_overwritten_and_an_unreadable_one_fails_the_whole_read()
    {
        await using var services = Ring("elements/");
        IXmlRepository repository = services.GetRequiredService<IOptions<KeyManagementOptions>>().Value.XmlRepository!;
        repository.StoreElement(new XElement("a"), "same/name");
        repository.StoreElement(new XElement("b"), "same/name");
        Assert.Equal(["a", "b"], repository.GetAllElements().Select(element => element.Name.LocalName).Order());

        await node.Client.PutAsync("elements/truncated", "<revocation");
        Assert.Contains("'elements/truncated'",
            Assert.Throws<KvPreconditionFailedException>(repository.GetAllElements).Message);
    }

    [Fact]
    public async Task A_key_ring_in_several_ranges_is_read_and_deleted_as_a_whole()
    {
        await using var services = Ring("spread/");
        var repository = (IDeletableXmlRepository)services.GetRequiredService<IOptions<KeyManagementOptions>>().Value
            .XmlRepository!;
        await node.Client.Cluster.SpreadPrefixAsync("spread/");
        repository.StoreElement(new XElement("a"), "a");
        await node.Client.Cluster.SplitRangeAsync("spread/x");
        await node.Client.PutAsync("spread/z", "<z/>");

        Assert.Equal(["a", "z"], repository.GetAllElements().Select(element => element.Name.LocalName));
        Assert.True(repository.DeleteElements(elements =>
        {
            foreach (var element in elements) element.DeletionOrder = 1;
        }));
        Assert.Empty(repository.GetAllElements());
    }

    private ServiceProvider Ring(string prefix, IKvClient? client = null) => node.CreateServices(all =>
        all.AddSingleton(client ?? node.Client).AddDataProtection().PersistKeysToKvStore(ring => ring.Prefix = prefix));

    private async Task<WebApplication> StartInstanceAsync(string prefix)
    {
        var builder = node.CreateBuilder();
        DataProtectionSnippets.DataProtection(builder);
        builder.Services.Configure<KvDataProtectionOptions>(ring => ring.Prefix = prefix);
        builder.Services.AddAuthentication().AddCookie();
        var app = builder.Build();
        app.MapGet("/sign-in", context =>
            context.SignInAsync(new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, "ada")], "test"))));
        app.MapGet("/me", (ClaimsPrincipal user) =>
            user.Identity?.Name is { } name ? Results.Text(name) : Results.Unauthorized());
        await app.StartAsync();
        return app;
    }

    /// <summary>A clock with one timer, which fires only when the test says so.</summary>
    private sealed class ManualTimer : TimeProvider, ITimer
    {
        public TimeSpan DueTime { get; private set; }

        public Action Fire { get; private set; } = () => Assert.Fail("No timer was created.");

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            (Fire, DueTime) = (() => callback(state), dueTime);
            return this;
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            DueTime = dueTime;
            return true;
        }

        public void Dispose() => Fire = () => Assert.Fail("The timer was disposed.");

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }

    /// <summary>
    /// A clock that makes calls time out at once. While <see cref="IsRacing"/> is set, each reading advances it by the
    /// client's whole timeout.
    /// </summary>
    private sealed class RacingClock : TimeProvider
    {
        private long _ahead;

        public bool IsRacing { get; set; }

        public override long GetTimestamp() => base.GetTimestamp()
            + Interlocked.Add(ref _ahead, IsRacing ? (long)Wait.Limit.TotalSeconds * TimestampFrequency : 0);
    }
}
