using System.Net;
using System.Text;
using KvStore.Client.Users;
using KvStore.Server.Issuers;
using KvStore.Server.Tests.Access;
using KvStore.Server.Tests.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Issuers;

/// <summary>Has its own cluster, because the restart would disturb other tests.</summary>
public sealed class IssuerRestartTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task The_first_call_after_a_restart_is_not_served_with_a_withdrawn_key()
    {
        var users = cluster.Users;
        var url = $"http://{users.Homes[0].SpareAddress}";
        var issuer = new TestIssuer(url, users.WallClock);
        var (keys, isFrozen) = (issuer.KeySet, false);
        using var provider = new HttpListener { Prefixes = { $"{url}/" } };
        provider.Start();
        _ = ServeAsync();
        await users.AddAsync("app", UserCluster.On("app/"));
        var issuers = cluster.Sdk.Users.Issuers;
        await issuers.TrustAsync(new KvIssuer { Name = "app", Url = url, Audience = TestIssuer.Audience });
        await issuers.GrantAsync("app", IssuerTests.RuleOf("app"));
        (await ReadAsync()).Expect(404);

        keys = new TestIssuer(url, users.WallClock, "two").KeySet;
        await users.RestartAsync(0);
        // A call that had to wait for an election would give a refresh in the background the time to finish.
        await issuers.ListAsync();
        await cluster.Sdk.GetAsync("app/a");

        (await ReadAsync()).Expect(401, "TOKEN_KEY_UNKNOWN");

        // A quick provider can hide a missing wait, so a new refresher also meets one that does not answer.
        isFrozen = true;
        var table = users.Servers[0].Node!.Users;
        using var refresher = new KeyRefresher(table, changes: null!, users.WallClock, NullLogger.Instance);
        Assert.False(refresher.KeepCurrentAsync(table.Last.FindIssuer("app")!).IsCompleted);

        Task<ApiResponse> ReadAsync() =>
            cluster.Connect(null).GetAsync("keys/app/a", $"Authorization: Bearer {issuer.Sign("app")}");

        async Task ServeAsync()
        {
            while (provider.IsListening && await provider.GetContextAsync() is var call && !isFrozen)
            {
                var body = call.Request.RawUrl == "/keys" ? keys
                    : $$"""{"issuer": "{{url}}", "jwks_uri": "{{url}}/keys"}""";
                call.Response.Close(Encoding.UTF8.GetBytes(body), willBlock: true);
            }
        }
    }
}
