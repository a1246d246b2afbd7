using KvStore.Server.Tests.Access;

namespace KvStore.Server.Tests.Http;

/// <summary>Requests that stay open fail when their user loses access.</summary>
public sealed class HttpRevocationTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    [Theory]
    [InlineData("changed", 401, "TOKEN_EXPIRED")]
    [InlineData("deleted", 401, "TOKEN_EXPIRED")]
    [InlineData("revoked", 403, "PERMISSION_DENIED")]
    [Trait("Category", "Long")]
    public async Task Watches_and_waits_fail_when_their_user_is(string user, int status, string code)
    {
        var users = cluster.Sdk.Users;
        await users.AddAsync(user, UserCluster.Password, ["admin"]);
        var api = cluster.Connect(null);
        var signIn = await api.PostAsync("/tokens", $$"""{"name":"{{user}}","password":"{{UserCluster.Password}}"}""");
        var bearer = $"Authorization: Bearer {signIn["token"]}";
        await using var holder = await cluster.Sdk.Locks.AcquireAsync(user);
        var lease = (await api.PostAsync("/leases", $$"""{"ttlMs":600000,"lock":"{{user}}"}""", bearer))["lease"];
        Task<ApiResponse>[] waits =
        [
            api.PostAsync($"queues/{user}/take", """{"waitMs":50000}""", bearer),
            api.PostAsync($"/locks/{user}/acquire", $$"""{"lease":"{{lease}}","waitMs":50000}""", bearer),
        ];
        await using var changes = api.WatchAsync("watch?prefix=watched/", bearer).GetAsyncEnumerator();
        await using var leaders = api.WatchAsync($"/elections/{user}/watch", bearer).GetAsyncEnumerator();
        Assert.True(await changes.MoveNextAsync() && await leaders.MoveNextAsync());
        await Patiently.UntilAsync(
            async () => (await api.GetAsync($"/locks/{user}", bearer))["waiting"] == "1", "queued");

        await (user switch
        {
            "changed" => users.SetPasswordAsync(user, "another password"),
            "deleted" => users.DeleteAsync(user),
            _ => users.RevokeAsync(user, "admin"),
        });

        foreach (var events in new[] { changes, leaders })
        {
            Assert.True(await events.MoveNextAsync());
            Assert.Equal(("error", code), (events.Current.EventType, (string?)events.Current.Data["code"]));
            Assert.False(await events.MoveNextAsync());
        }
        foreach (var wait in waits) (await wait).Expect(status, code);
    }
}
