using System.Net;
using System.Net.Http.Json;
using KvStore.Server.Accounts;
using KvStore.Server.Tests.Access;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Tests.WebConsole;

/// <summary>The end of a console session. Every request presents a copy of the cookie on a new client.</summary>
public sealed class SignOutTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Fact]
    public async Task A_copy_of_the_cookie_is_refused_on_every_node_also_after_a_restart()
    {
        var (cookie, other) = (await AddAndSignInAsync("ann"), await AddAndSignInAsync("bob"));
        await AssertEveryNodeAsync(HttpStatusCode.OK, cookie);

        Assert.Equal(HttpStatusCode.NoContent, await StatusAsync("sign-out", cookie));
        var next = await SignInAsync("ann", node: 1);
        await cluster.Root.Roles.AddAsync("unrelated");
        await AssertEveryNodeAsync(HttpStatusCode.Unauthorized, cookie);

        await cluster.RestartAsync(1);
        await Patiently.UntilAsync(async () => await StatusAsync("keys", other, node: 1) == HttpStatusCode.OK,
            "the node serves again");
        await AssertEveryNodeAsync(HttpStatusCode.Unauthorized, cookie);

        // Neither the first sign-out nor its repetition ends a later session or that of another user.
        Assert.Equal(HttpStatusCode.NoContent, await StatusAsync("sign-out", cookie));
        await AssertEveryNodeAsync(HttpStatusCode.OK, next);
        await AssertEveryNodeAsync(HttpStatusCode.OK, other);
    }

    [Fact]
    public async Task A_followed_prefix_ends_but_the_users_programs_stay_signed_in()
    {
        var cookie = await AddAndSignInAsync("cy");
        var program = cluster.SignIn("cy");
        await program.PutAsync("app/a", "1");
        using var follow = await PostAsync("follow", new { }, cookie, node: 1);
        using var changes = new StreamReader(await follow.Content.ReadAsStreamAsync());
        Assert.Equal("[]", await changes.ReadLineAsync().WaitAsync(Patiently.Limit));

        Assert.Equal(HttpStatusCode.NoContent, await StatusAsync("sign-out", cookie));
        await changes.ReadToEndAsync().WaitAsync(Patiently.Limit);
        await program.PutAsync("app/a", "2");
    }

    [Fact]
    public async Task The_cookie_is_no_bearer_token()
    {
        var cookie = await AddAndSignInAsync("eve");
        var url = $"https://{cluster.Homes[0].Options.ClientAddress}/v1/keyspaces/default/keys?prefix=app/";
        using var request = new HttpRequestMessage(HttpMethod.Get, url);
        request.Headers.Authorization = new("Bearer", cookie.Split('=', 2)[1]);

        using var response = await cluster.Http(certificate: null).SendAsync(request);

        Assert.Equal(HttpStatusCode.Unauthorized, response.StatusCode);
        await AssertEveryNodeAsync(HttpStatusCode.OK, cookie);
    }

    [Fact]
    public async Task A_session_expires_with_its_token()
    {
        var cookie = await AddAndSignInAsync("dee");
        cluster.WallClock.Advance(Tokens.Lifetime);
        await AssertEveryNodeAsync(HttpStatusCode.Unauthorized, cookie);
    }

    [Fact]
    public void A_cookie_opens_only_unchanged_and_in_its_cluster()
    {
        var users = cluster.Servers[0].Node!.Users.Last;
        var session = new ConsoleSession(7, 42);
        var cookie = session.Seal("token", users);

        Assert.Equal((session, "token"), ConsoleSession.Unseal(cookie, users));
        Assert.Null(ConsoleSession.Unseal(cookie, UserTable.Empty));
        for (var i = 0; i < cookie.Length; i++)
        {
            Assert.Null(ConsoleSession.Unseal(cookie[..i], users));
            var changed = $"{cookie[..i]}{(cookie[i] == 'A' ? 'B' : 'A')}{cookie[(i + 1)..]}";
            Assert.Null(ConsoleSession.Unseal(changed, users));
        }
    }

    [Fact]
    public void The_table_keeps_one_sign_out_per_existing_user()
    {
        var users = UserTable.Empty.After(new ChangeUsers
        {
            Users = { new UserRecord { Name = "a" }, new UserRecord { Name = "b" } },
        });
        var later = users.WithSignOut(1)!.WithSignOut(2)!.After(new ChangeUsers { DeletedUsers = { "a" } });

        Assert.Null(later.WithSignOut(1));
        Assert.Equal(2u, Assert.Single(later.WithSignOut(2)!.State.SignOuts).UserId);
    }

    private async Task<string> AddAndSignInAsync(string name)
    {
        await cluster.AddAsync(name, UserCluster.On("app/"));
        await cluster.Root.Users.SetPasswordAsync(name, UserCluster.Password);
        return await SignInAsync(name, node: 0);
    }

    private async Task<string> SignInAsync(string name, int node)
    {
        using var response = await PostAsync("sign-in", new { name, password = UserCluster.Password }, null, node);
        return response.EnsureSuccessStatusCode().Headers.GetValues("Set-Cookie").Single().Split(';')[0];
    }

    private async Task AssertEveryNodeAsync(HttpStatusCode expected, string cookie)
    {
        for (var node = 0; node < cluster.Servers.Length; node++)
        {
            await cluster.Servers[node].Node!.Users.ReadAsync(CancellationToken.None);
            Assert.Equal(expected, await StatusAsync("keys", cookie, node));
        }
    }

    private async Task<HttpStatusCode> StatusAsync(string call, string cookie, int node = 0)
    {
        using var response = await PostAsync(call, new { }, cookie, node);
        return response.StatusCode;
    }

    private async Task<HttpResponseMessage> PostAsync(string call, object query, string? cookie, int node)
    {
        var url = $"https://{cluster.Homes[node].Options.HttpAddress}/console/api/{call}";
        using var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = JsonContent.Create(query) };
        if (cookie is not null) request.Headers.Add("Cookie", cookie);
        return await cluster.Http(certificate: null).SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }
}
