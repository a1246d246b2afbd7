using System.Buffers.Text;
using System.Net;
using System.Net.Http.Json;
using System.Text;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Users;
using KvStore.Server.Issuers;
using KvStore.Server.Tests.Access;
using KvStore.Server.Tests.Http;
using static KvStore.Server.Tests.Access.AccountTests;

namespace KvStore.Server.Tests.Issuers;

/// <summary>
/// Tests authentication with tokens from external identity providers, on two nodes that forward calls to each other.
/// </summary>
public sealed class IssuerTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    private KvIssuers Issuers => cluster.Sdk.Users.Issuers;

    private UserCluster.ShiftedClock Clock => cluster.Users.WallClock;

    [Fact]
    public async Task Locks_watches_and_idempotency_keys_survive_the_renewal_of_a_token()
    {
        var issuer = await TrustAsync("renewed");
        var old = issuer.Sign("app");
        var file = cluster.Users.Authority.Write("token", $"{old}\n");
        var app = cluster.Users.Connect(null, options => options.TokenFile = file);
        // Empty the token file to simulate a pipe, which can be read only once.
        await File.WriteAllTextAsync(file, "");
        var user = (await app.Users.WhoAmIAsync())!;
        Assert.Equal(("renewed:app", "renewed"), (user.Name, user.Roles.Single()));
        await using var held =
            await app.Locks.AcquireAsync("renewed/job", new KvLockOptions { TimeToLive = TimeSpan.FromHours(1) });
        var lease = (await app.Locks.DescribeAsync("renewed/job")).Holder!.Lease;
        var start = await app.PutAsync("renewed/watched", "1");
        await using var changes = app
            .WatchAsync(KvRange.Prefix("renewed/watched"), new KvWatchOptions { FromRevision = start.Revision })
            .SelectMany(batch => batch.Events).GetAsyncEnumerator();
        Assert.True(await changes.MoveNextAsync());
        await using var events = cluster.Connect(null).WatchAsync("watch?prefix=renewed/quiet", Bearer(old))
            .GetAsyncEnumerator();
        Assert.True(await events.MoveNextAsync());
        await WriteOnceAsync(old, node: 0);

        Clock.Advance(TestIssuer.Lifetime);
        while (events.Current.EventType != "error") Assert.True(await events.MoveNextAsync());
        Assert.Equal("TOKEN_LIFETIME", (string?)events.Current.Data["reason"]);
        var renewed = issuer.Sign("app");
        await File.WriteAllTextAsync(file, renewed);

        await app.PutAsync("renewed/watched", "2", new KvWriteOptions { Fence = held });
        Assert.True(await changes.MoveNextAsync());
        await app.Leases.KeepAliveAsync(lease);
        await WriteOnceAsync(renewed, node: 1);
        Assert.Equal(1ul, (await app.GetAsync("renewed/once"))!.Value.Version);
        var other = cluster.Users.Connect(null, options => options.TokenProvider = _ => new(issuer.Sign("other")));
        await RefusedAsync<KvPermissionDeniedException>(other.Leases.RevokeAsync(lease), "granted by someone else");
        await RefusedAsync<KvPermissionDeniedException>(other.GetAsync("secret").AsTask(), "renewed:other may not");

        Task WriteOnceAsync(string token, int node) =>
            cluster.Connect(null, node).PutAsync("renewed/once", "1", Bearer(token), "Idempotency-Key: k");
    }

    [Theory]
    [InlineData("rule", "UNKNOWN_USER")]
    [InlineData("role", "UNKNOWN_USER")]
    [InlineData("issuer", "TOKEN_ISSUER")]
    [InlineData("key", "TOKEN_KEY_UNKNOWN")]
    [InlineData("audience", "TOKEN_AUDIENCE")]
    [Trait("Category", "Long")]
    public async Task Watches_at_every_node_end_with_the_removal_of_the(string name, string reason)
    {
        var issuer = await TrustAsync(name);
        var bearer = Bearer(issuer.Sign("app"));
        await using var one = cluster.Connect(null, 0).WatchAsync($"watch?prefix={name}/", bearer).GetAsyncEnumerator();
        await using var two = cluster.Connect(null, 1).WatchAsync($"watch?prefix={name}/", bearer).GetAsyncEnumerator();
        Assert.True(await one.MoveNextAsync() && await two.MoveNextAsync());

        await (name switch
        {
            "rule" => Issuers.RevokeAsync(name, RuleOf(name)),
            "role" => cluster.Sdk.Roles.DeleteAsync(name),
            "issuer" => Issuers.RemoveAsync(name),
            "key" => Issuers.TrustAsync(Fixed(name, new TestIssuer(issuer.Url, keyId: "two"))),
            _ => Issuers.TrustAsync(Fixed(name, issuer, "another")),
        });

        foreach (var events in new[] { one, two })
        {
            while (events.Current.EventType != "error") Assert.True(await events.MoveNextAsync());
            Assert.Equal(reason, (string?)events.Current.Data["reason"]);
        }
        (await cluster.Connect(null).GetAsync($"keys/{name}/a", bearer)).Expect(401, reason);
    }

    [Fact]
    public async Task An_identity_passes_neither_for_a_user_nor_for_one_of_another_issuer()
    {
        var (red, blue) = (await TrustAsync("red"), await TrustAsync("blue"));
        var api = cluster.Connect(null);
        var lease = (await api.PostAsync("/leases", """{"ttlMs":600000}""", Bearer(red.Sign("root"))))["lease"];
        foreach (var subject in (string[])["root", "red:root"])
            (await api.SendAsync("DELETE", $"/leases/{lease}", null, Bearer(blue.Sign(subject)))).Expect(403);
        (await api.GetAsync("keys/secret", Bearer(red.Sign("root")))).Expect(403);
        var forged = blue.Sign("root", $$"""{"iss":"{{red.Url}}"}""");
        (await api.GetAsync("keys/red/a", Bearer(forged))).Expect(401, "TOKEN_SIGNATURE");
        (await api.GetAsync("keys/red/a", Bearer(forged + new string('A', 20_000)))).Expect(401, "TOKEN_TOO_LARGE");
        (await cluster.Connect(cluster.Users.Authority.Make("red:root", uri: null)).GetAsync("keys/red/a"))
            .Expect(401, "UNKNOWN_USER");

        var options = cluster.Users.Authority.ClientOptions(null);
        (options.TokenProvider, options.ConnectTimeout) = (_ => new(red.Sign("a", """{"exp":1}""")), Patiently.Limit);
        var expired = await Assert.ThrowsAsync<KvPermissionDeniedException>(
            () => KvClient.ConnectAsync(cluster.Users.Homes[0].Options.ClientAddress, options));
        Assert.Equal(KvErrorReason.TokenLifetime, expired.Reason);
    }

    [Theory]
    [InlineData("alg", """{"alg":null}""", "")]
    [InlineData("kid", """{"alg":"ES256","kid":null}""", "")]
    [InlineData("typ", """{"alg":"ES256","typ":null}""", "")]
    [InlineData("iss", """{"alg":"ES256"}""", ""","iss":null""")]
    public async Task A_token_with_a_null_member_is_refused(string name, string header, string lastClaim)
    {
        var issuer = await TrustAsync($"null-{name}");
        var claims = $$"""{"iss":"{{issuer.Url}}","exp":9000000000{{lastClaim}}}""";
        var token = string.Join('.', new[] { header, claims, "signature" }
            .Select(part => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(part))));
        (await cluster.Connect(null).GetAsync("keys/a", Bearer(token))).Expect(401, "TOKEN_MALFORMED");
    }

    [Fact]
    public async Task The_console_keeps_a_token_that_is_larger_than_a_cookie()
    {
        var token = (await TrustAsync("console")).Sign("ann", $$"""{"groups":"{{new string('g', 6000)}}"}""");
        var http = cluster.Users.Http(null);
        var api = $"https://{cluster.Users.Homes[0].Options.HttpAddress}/console/api";
        using var refused = await http.PostAsJsonAsync($"{api}/sign-in", new { token = token[..^4] + "AAAA" });
        using var signedIn = await http.PostAsJsonAsync($"{api}/sign-in", new { token });
        Assert.Equal((401, 204), ((int)refused.StatusCode, (int)signedIn.StatusCode));
        using var session = await http.PostAsJsonAsync($"{api}/session", new { });
        Assert.Contains("""
            "user":"console:ann","maySignOut":true,"maySeeCluster":false
            """, await session.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_follows_the_keys_at_a_limited_rate_and_keeps_them_through_an_outage()
    {
        var url = $"http://{cluster.Users.Homes[0].SpareAddress}";
        var (old, next) = (new TestIssuer(url, Clock), new TestIssuer(url, Clock, "two"));
        var (current, fetches) = (old, 0);
        using var provider = new HttpListener { Prefixes = { $"{url}/" } };
        provider.Start();
        _ = ServeAsync();
        await cluster.Users.AddAsync("rotating", UserCluster.On("rotating/"));
        await RefusedAsync<KvPreconditionFailedException>(
            Issuers.TrustAsync(new KvIssuer { Name = "rotating", Url = $"{url}/other", Audience = "a" }), "not for");
        await Issuers.TrustAsync(new KvIssuer { Name = "rotating", Url = url, Audience = TestIssuer.Audience });
        await Issuers.GrantAsync("rotating", RuleOf("rotating"));

        current = next;
        await Patiently.UntilAsync(async () => (await ReadAsync(next)).Status == 404, "the new key is accepted");
        (await ReadAsync(old)).Expect(401, "TOKEN_KEY_UNKNOWN");
        var (before, began) = (fetches, Clock.GetUtcNow());
        for (var i = 0; i < 10; i++) (await ReadAsync(new TestIssuer(url, Clock, $"{i}"))).Expect(401);
        Assert.InRange(fetches - before, 0, 1 + (int)((Clock.GetUtcNow() - began) / KeyRefresher.UnknownKeyInterval));

        // The first call after a quiet period must not be served with a key that was withdrawn meanwhile.
        var withdrawn = next;
        current = next = new TestIssuer(url, Clock, "three");
        Clock.Advance(KeyRefresher.RegularInterval);
        (await ReadAsync(withdrawn)).Expect(401, "TOKEN_KEY_UNKNOWN");

        provider.Stop();
        Clock.Advance(KeyRefresher.RegularInterval);
        (await ReadAsync(next)).Expect(404);
        cluster.Users.Log.Await("The keys of the issuer rotating could not be refreshed");
        (await ReadAsync(next, node: 1)).Expect(404);

        Task<ApiResponse> ReadAsync(TestIssuer issuer, int node = 0) =>
            cluster.Connect(null, node).GetAsync("keys/rotating/a", Bearer(issuer.Sign("app")));

        async Task ServeAsync()
        {
            while (provider.IsListening && await provider.GetContextAsync() is var call)
            {
                if (call.Request.UserAgent is null) call.Response.StatusCode = 403;
                var isKeys = call.Request.RawUrl == "/keys";
                if (isKeys) Interlocked.Increment(ref fetches);
                var body = isKeys ? current.KeySet : $$"""{"issuer": "{{url}}", "jwks_uri": "{{url}}/keys"}""";
                call.Response.Close(Encoding.UTF8.GetBytes(body), willBlock: true);
            }
        }
    }

    [Fact]
    public async Task A_node_finds_the_keys_at_a_discovery_url_and_notices_that_all_are_withdrawn()
    {
        var url = $"http://{cluster.Users.Homes[0].OtherSpareAddress}";
        var issuer = new TestIssuer("https://tenant.test/v2.0/", Clock);
        var (keys, changesDuringFetch, addedRules) = (issuer.KeySet, false, 0);
        using var provider = new HttpListener { Prefixes = { $"{url}/" } };
        provider.Start();
        _ = ServeAsync();
        await cluster.Users.AddAsync("elsewhere", UserCluster.On("elsewhere/"));
        await RefusedAsync<KvPreconditionFailedException>(TrustAtAsync("https://other.test"), "not for");
        await TrustAtAsync(issuer.Url);
        await Issuers.GrantAsync("elsewhere", RuleOf("elsewhere"));
        (await ReadAsync()).Expect(404);

        keys = """{"keys": []}""";
        Clock.Advance(KeyRefresher.RegularInterval);
        (await ReadAsync()).Expect(401, "TOKEN_KEY_UNKNOWN");
        keys = issuer.KeySet;
        Clock.Advance(KeyRefresher.UnknownKeyInterval);
        await Patiently.UntilAsync(async () => (await ReadAsync()).Status == 404, "the key is accepted again");

        // The node does not store the keys of an issuer that has changed during the fetch.
        (keys, changesDuringFetch) = ("""{"keys": []}""", true);
        Clock.Advance(KeyRefresher.RegularInterval);
        (await ReadAsync()).Expect(401, "TOKEN_KEY_UNKNOWN");

        Task TrustAtAsync(string name) => Issuers.TrustAsync(new KvIssuer
        {
            Name = "elsewhere", Url = name, Audience = TestIssuer.Audience, DiscoveryUrl = $"{url}/document?p=policy",
        });

        Task<ApiResponse> ReadAsync() => cluster.Connect(null).GetAsync("keys/elsewhere/a", Bearer(issuer.Sign("app")));

        async Task ServeAsync()
        {
            while (provider.IsListening && await provider.GetContextAsync() is var call)
            {
                if (changesDuringFetch && call.Request.RawUrl == "/keys")
                    await Issuers.GrantAsync("elsewhere", RuleOf("elsewhere", $"user-{++addedRules}"));
                var body = call.Request.RawUrl != "/document?p=policy" ? keys
                    : $$"""{"issuer": "{{issuer.Url}}", "jwks_uri": "{{url}}/keys"}""";
                call.Response.Close(Encoding.UTF8.GetBytes(body), willBlock: true);
            }
        }
    }

    [Fact]
    public async Task Bad_input_is_named()
    {
        var issuer = await TrustAsync("input");
        (Task Call, string Message)[] invalid =
        [
            (Issuers.TrustAsync(Fixed("a:b", issuer)), "a token issuer name"),
            (Issuers.TrustAsync(Fixed("other", issuer, audience: "")), "audience"),
            (Issuers.TrustAsync(new() { Name = "other", Url = "http://issuer.invalid", Audience = "a" }), "https"),
            (Issuers.TrustAsync(new() { Name = "b", Url = "a", Audience = "a", OtherAudiences = [""] }), "audience"),
            (Issuers.TrustAsync(new() { Name = "b", Url = "a", Audience = "a", DiscoveryUrl = "a" }), "https"),
            (Issuers.TrustAsync(new() { Name = "b", Audience = "a", DiscoveryUrl = "https://a.invalid" }), "url: must"),
            (Issuers.TrustAsync(new() { Name = "b", Audience = "a", DiscoveryUrl = "a", Keys = "" }), "combined"),
            (Issuers.GrantAsync("input", RuleOf("input", "a*b")), "only at the end"),
            (Issuers.GrantAsync("input", new() { Role = "input", Claims = new Dictionary<string, string>() }), "sub=*"),
        ];
        foreach (var (call, message) in invalid) await RefusedAsync<KvInvalidArgumentException>(call, message);
        await RefusedAsync<KvNotFoundException>(Issuers.GrantAsync("input", RuleOf("nobody")), "no role nobody");
        await RefusedAsync<KvPreconditionFailedException>(Issuers.TrustAsync(Fixed("other", issuer)), "both have");
        await RefusedAsync<KvPreconditionFailedException>(
            Issuers.TrustAsync(Fixed("input", new TestIssuer("https://moved.test"))), "remove it first");
        await RefusedAsync<KvPreconditionFailedException>(
            Issuers.RevokeAsync("input", RuleOf("input", "ann")), "does not have that rule");
    }

    internal static KvIssuer Fixed(string name, TestIssuer issuer, string audience = TestIssuer.Audience) =>
        new() { Name = name, Url = issuer.Url, Audience = audience, Keys = issuer.KeySet };

    internal static KvIssuerRule RuleOf(string role, string subject = "*") =>
        new() { Role = role, Claims = new Dictionary<string, string> { ["sub"] = subject } };

    private static string Bearer(string token) => $"Authorization: Bearer {token}";

    /// <summary>
    /// Creates an issuer and makes the cluster trust it. The issuer's tokens grant access to the keys and locks whose
    /// names start with <paramref name="name"/> and a slash.
    /// </summary>
    private async Task<TestIssuer> TrustAsync(string name)
    {
        var issuer = new TestIssuer($"https://{name}.test", Clock);
        await cluster.Users.AddAsync(name, UserCluster.On($"{name}/"),
            KvPermission.OnLocks(KvAccess.ReadWrite, $"{name}/"));
        await Issuers.TrustAsync(Fixed(name, issuer));
        await Issuers.GrantAsync(name, RuleOf(name));
        return issuer;
    }
}
