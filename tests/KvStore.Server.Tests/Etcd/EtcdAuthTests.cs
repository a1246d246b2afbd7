using System.Net;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Users;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.Etcd.V3.Locking;
using KvStore.Server.Tests.Access;
using Lock = KvStore.Etcd.V3.Locking.Lock;

namespace KvStore.Server.Tests.Etcd;

/// <summary>
/// Tests authentication through the etcd API on two nodes. Only one node has a replica of the keyspace, and the other
/// node relays requests to it.
/// </summary>
public sealed class EtcdAuthTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_token_gives_exactly_the_permissions_of_its_user(int node)
    {
        var (name, calls) = (await AddUserAsync($"grpc{node}"), cluster.Dial(null, node));
        var (auth, locks) = (new Auth.AuthClient(calls), new Lock.LockClient(calls));
        var maintenance = new Maintenance.MaintenanceClient(calls);
        Assert.True((await auth.AuthStatusAsync(new())).Enabled);
        await RefusedAsync(EtcdError.AuthenticationFailed,
            auth.AuthenticateAsync(new() { Name = name, Password = "x" }));
        var signedIn = await auth.AuthenticateAsync(new() { Name = name, Password = UserCluster.Password });
        var token = new Metadata { { "token", signedIn.Token } };

        var own = new LockRequest { Name = ByteString.CopyFromUtf8($"{name}/lock") };
        var held = await locks.LockAsync(own, token);
        var waiting = locks.LockAsync(own, token).ResponseAsync;
        await locks.UnlockAsync(new() { Key = held.Key }, token);
        Assert.NotEqual(held.Key, (await waiting.WaitAsync(Patiently.Limit)).Key);
        Assert.Empty((await maintenance.AlarmAsync(new(), token)).Alarms);

        var foreign = ByteString.CopyFromUtf8("foreign");
        await RefusedAsync(EtcdError.UserNameEmpty, locks.LockAsync(own));
        await RefusedAsync(EtcdError.UserNameEmpty, maintenance.AlarmAsync(new()));
        await RefusedAsync(EtcdError.InvalidAuthToken, locks.LockAsync(own, new Metadata { { "token", "abc" } }));
        await RefusedAsync(EtcdError.PermissionDenied, locks.LockAsync(new() { Name = foreign }, token));
        await RefusedAsync(EtcdError.PermissionDenied, locks.UnlockAsync(new() { Key = foreign }, token));
        await RefusedAsync(EtcdError.PermissionDenied,
            new Election.ElectionClient(calls).LeaderAsync(new() { Name = foreign }, token));
        await RefusedAsync(EtcdError.PermissionDenied, maintenance.HashKVAsync(new(), token));
        await RefusedAsync(EtcdError.PermissionDenied, maintenance.DefragmentAsync(new(), token));
        await RefusedAsync(EtcdError.PermissionDenied, maintenance.MoveLeaderAsync(new() { TargetID = 1 }, token));
    }

    [Theory]
    [InlineData(0, "1.1")]
    [InlineData(1, "2.0")]
    public async Task The_gateway_accepts_tokens_and_certificates_over_TLS(int node, string version)
    {
        var name = await AddUserAsync($"json{node}");
        var (anonymous, certified) = (cluster.Http(null), cluster.Http(cluster.Authority.MakeClient(name)));
        var put = new { key = Convert.ToBase64String(ByteString.CopyFromUtf8($"{name}/a").Span) };

        var members = (await PostAsync(anonymous, "cluster/member/list", new { }))["members"]!.AsArray();
        Assert.Equal(cluster.Homes.Select(home => $"https://{home.Options.ClientAddress}"),
            members.Select(member => (string)member!["clientURLs"]![0]!));
        Assert.Equal(EtcdError.UserNameEmpty.Status.Detail,
            (string?)(await PostAsync(anonymous, "kv/put", put))["error"]);
        Assert.NotNull((await PostAsync(certified, "kv/put", put))["header"]);

        var signedIn = await PostAsync(anonymous, "auth/authenticate", new { name, password = UserCluster.Password });
        anonymous.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", (string)signedIn["token"]!);
        Assert.Equal("1", (string?)(await PostAsync(anonymous, "kv/range", put))["count"]);
        Assert.Equal(EtcdError.PermissionDenied.Status.Detail,
            (string?)(await PostAsync(anonymous, "kv/put", new { key = "YQ==" }))["error"]);

        async Task<JsonNode> PostAsync(HttpClient http, string path, object body)
        {
            var url = $"https://{cluster.Homes[node].Options.ClientAddress}/v3/{path}";
            using var request = new HttpRequestMessage(HttpMethod.Post, url)
            {
                Content = JsonContent.Create(body), Version = Version.Parse(version),
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            };
            using var response = await http.SendAsync(request);
            return JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        }
    }

    [Theory]
    [InlineData("kv/txn", null, 1, "user name is empty")]
    [InlineData("kv/put", "wrong", 1, "invalid auth token")]
    [InlineData("election/observe", null, 1, "user name is empty")]
    [InlineData("lease/keepalive", null, 1, "user name is empty")]
    [InlineData("auth/authenticate", null, 100_000, "request is too large")]
    [InlineData("cluster/member/list", null, 100_000, "request is too large")]
    public async Task The_gateway_refuses_a_stranger_before_it_parses_the_body(string path, string? token, int bytes,
        string error)
    {
        var http = cluster.Http(null);
        if (token is not null) http.DefaultRequestHeaders.Add("token", token);
        using var notJson = new StringContent(new string('?', bytes));
        using var response =
            await http.PostAsync(new Uri($"https://{cluster.Homes[0].Options.ClientAddress}/v3/{path}"), notJson);
        Assert.Contains(error, await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_metrics_on_the_client_port_need_a_permission()
    {
        var metrics = new Uri($"https://{cluster.Homes[0].Options.ClientAddress}/metrics");
        using var anonymous = await cluster.Http(null).GetAsync(metrics);
        using var user = await cluster.Http(cluster.Authority.MakeClient(await AddUserAsync("mia"))).GetAsync(metrics);
        Assert.Equal((HttpStatusCode.Unauthorized, HttpStatusCode.Forbidden), (anonymous.StatusCode, user.StatusCode));
    }

    [Fact]
    public async Task A_node_that_requires_TLS_serves_no_JSON_in_plain_text()
    {
        using var response =
            await cluster.Http(null).GetAsync(new Uri($"http://{cluster.Homes[0].Options.ClientAddress}/version"));
        Assert.Equal(HttpStatusCode.MisdirectedRequest, response.StatusCode);
    }

    private static async Task RefusedAsync<T>(EtcdError expected, AsyncUnaryCall<T> call)
    {
        var status = (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).Status;
        Assert.Equal((expected.Status.StatusCode, expected.Status.Detail), (status.StatusCode, status.Detail));
    }

    private async Task<string> AddUserAsync(string name)
    {
        await cluster.AddAsync(name, new KvPermission(KvAccess.ReadWrite, KvRange.Prefix($"{name}/"), "etcd"));
        await cluster.Root.Users.SetPasswordAsync(name, UserCluster.Password);
        return name;
    }
}
