using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using KvStore.Client.Users;
using KvStore.Protocol.Problems;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Access;
using KvStore.Server.WebConsole;

namespace KvStore.Server.Tests.WebConsole;

/// <summary>The console's access rules on a node without TLS. The browser tests are in tests/console.</summary>
public sealed class ConsoleAccessTests(ConsoleAccessTests.ConsoleNode fixture)
    : IClassFixture<ConsoleAccessTests.ConsoleNode>
{
    [Theory]
    [InlineData("keys", null, null, HttpStatusCode.OK)]
    [InlineData("keys", "Origin", "http://other.example", HttpStatusCode.Forbidden)]
    [InlineData("keys", "Origin", "http://127.0.0.1:1", HttpStatusCode.Forbidden)]
    [InlineData("keys", "Origin", "null", HttpStatusCode.Forbidden)]
    [InlineData("keys", "Sec-Fetch-Site", "same-site", HttpStatusCode.Forbidden)]
    [InlineData("overview", "Host", "rebound.example", HttpStatusCode.Forbidden)]
    [InlineData("overview", "Host", "console.example", HttpStatusCode.OK)]
    [InlineData("keys", "Host", "console.example", HttpStatusCode.OK)]
    [InlineData("keys", "Host", "rebound.example", HttpStatusCode.Forbidden)]
    [InlineData("keys", "X-Forwarded-For", "192.0.2.1", HttpStatusCode.OK)]
    [InlineData("key-sizes", null, null, HttpStatusCode.OK)]
    [InlineData("write", null, null, HttpStatusCode.Forbidden)]
    [InlineData("delete-prefix", null, null, HttpStatusCode.Forbidden)]
    [InlineData("requeue-dead-letters", null, null, HttpStatusCode.Forbidden)]
    [InlineData("delete-dead-letters", null, null, HttpStatusCode.Forbidden)]
    [InlineData("unknown", null, null, HttpStatusCode.NotFound)]
    public async Task A_call_is_allowed_by_its_origin_and_host(string call, string? header, string? value,
        HttpStatusCode expected)
    {
        using var request = fixture.Call(call, "{}");
        if (header is not null) request.Headers.Add(header, value);
        using var response = await fixture.Http.SendAsync(request);
        Assert.Equal(expected, response.StatusCode);
    }

    /// <summary>A request through a proxy on the node's machine can look exactly like these.</summary>
    [Fact]
    public async Task Without_users_or_the_setting_a_caller_on_loopback_sees_no_keys()
    {
        string[] withoutKeys = ["session", "sign-in", "sign-out", "overview", "charts", "events", "users"];
        var node = new SingleNode();
        node.Options = node.Options with { ConsoleEnabled = true, ConsoleWrites = true };
        try
        {
            await node.InitializeAsync();
            foreach (var path in ConsoleEndpoints.Paths)
            {
                using var json = new StringContent("{}", Encoding.UTF8, "application/json");
                using var response =
                    await fixture.Http.PostAsync(new Uri($"http://{node.Options.HttpAddress}{path}"), json);
                var text = await response.Content.ReadAsStringAsync();

                var isHidden = response.StatusCode == HttpStatusCode.Forbidden
                    && text.Contains("ConsoleRemoteKeys", StringComparison.Ordinal);
                Assert.Equal((path, !withoutKeys.Contains(Path.GetFileName(path))), (path, isHidden));
            }
        }
        finally
        {
            await node.DisposeAsync();
        }
    }

    [Theory]
    [InlineData("{", "application/json")]
    [InlineData("null", "application/json")]
    [InlineData("""{"key":"not base64"}""", "application/json")]
    [InlineData("""{"keyspace":null}""", "application/json")]
    [InlineData("""{"keyspace":"missing"}""", "application/json")]
    [InlineData("{}", "text/plain")]
    public async Task A_malformed_call_is_refused_with_a_reason(string body, string type)
    {
        using var request = fixture.Call("keys", body, type);
        using var response = await fixture.Http.SendAsync(request);
        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        Assert.NotEmpty((await response.Content.ReadAsStringAsync()).Trim());
    }

    [Theory]
    [InlineData("sign-in", HttpStatusCode.RequestEntityTooLarge)]
    [InlineData("write", HttpStatusCode.Forbidden)]
    public async Task A_large_body_is_not_parsed_unless_the_caller_may_write(string call, HttpStatusCode expected)
    {
        using var request = fixture.Call(call, new string('?', 100_000));
        request.Headers.ExpectContinue = true;
        using var response = await fixture.Http.SendAsync(request);
        Assert.Equal(expected, response.StatusCode);
    }

    [Fact]
    public async Task With_users_a_write_is_parsed_only_after_a_sign_in()
    {
        var cluster = new UserCluster();
        var home = cluster.Homes[0];
        home.Options = home.Options with { ConsoleEnabled = true };
        try
        {
            await cluster.InitializeAsync();
            await cluster.Root.Users.SetPasswordAsync("root", UserCluster.Password);
            var browser = cluster.Http(certificate: null);
            Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync("write", "not JSON"));
            Assert.Equal(HttpStatusCode.NoContent,
                await PostAsync("sign-in", $$"""{"name":"root","password":"{{UserCluster.Password}}"}"""));
            Assert.Equal(HttpStatusCode.OK,
                await PostAsync("write", $$"""{"key":"YQ==","value":"{{new string('A', 100_000)}}"}"""));

            async Task<HttpStatusCode> PostAsync(string call, string body)
            {
                using var json = new StringContent(body, Encoding.UTF8, "application/json");
                using var response =
                    await browser.PostAsync(new Uri($"https://{home.Options.HttpAddress}/console/api/{call}"), json);
                return response.StatusCode;
            }
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    [Fact]
    public async Task The_reports_of_other_nodes_follow_the_permissions_of_the_user()
    {
        var cluster = new UserCluster();
        var home = cluster.Homes[0];
        home.Options = home.Options with { ConsoleEnabled = true };
        try
        {
            await cluster.InitializeAsync();
            var ops = cluster.Http(await cluster.AddAsync("ops", UserCluster.On("open/")));
            foreach (var call in (string[])["top", "slow", "events", "inspect"])
            {
                Assert.Equal(HttpStatusCode.Unauthorized, (await PostAsync(cluster.Http(null), call)).Status);
                Assert.Equal(HttpStatusCode.Forbidden, (await PostAsync(ops, call)).Status);
            }

            await cluster.Root.Roles.GrantAsync("ops", KvAdmin.Metrics);
            string[] keys = ["a/1", "h/1", "open/1", "u/1"];
            foreach (var key in keys) await cluster.Root.PutAsync(key, "1");
            var top = JsonNode.Parse((await PostAsync(ops, "top")).Text)!;
            Assert.Empty(top["missing"]!.AsArray());
            Assert.Equal([null, null, null, Convert.ToBase64String("open/"u8)],
                top["largestPrefixes"]!.AsArray().Select(row => (string?)row!["prefix"]!["key"]).Order());
            Assert.Equal(HttpStatusCode.Forbidden, (await PostAsync(ops, "inspect")).Status);
            Assert.Contains("""{"name":"NodeId","value":"2"}""",
                (await PostAsync(cluster.Http(cluster.Authority.MakeClient("root")), "inspect")).Text,
                StringComparison.Ordinal);
        }
        finally
        {
            await cluster.DisposeAsync();
        }

        async Task<(HttpStatusCode Status, string Text)> PostAsync(HttpClient browser, string call)
        {
            using var json = new StringContent("""{"node":2}""", Encoding.UTF8, "application/json");
            using var response =
                await browser.PostAsync(new Uri($"https://{home.Options.HttpAddress}/console/api/{call}"), json);
            return (response.StatusCode, await response.Content.ReadAsStringAsync());
        }
    }

    [Fact]
    public async Task The_page_has_a_strict_policy_and_still_names_the_client_port()
    {
        using var response = await fixture.Http.GetAsync($"http://{fixture.Node.Options.HttpAddress}/");
        Assert.Equal("text/html", response.Content.Headers.ContentType?.MediaType);
        Assert.StartsWith("default-src 'none';", response.Headers.GetValues("Content-Security-Policy").Single());
        Assert.True(response.Headers.Contains("KvStore-Client-Port"));
    }

    [Fact]
    public async Task Every_problem_has_a_runbook_in_the_console()
    {
        var page = await fixture.Http.GetStringAsync($"http://{fixture.Node.Options.HttpAddress}/console/runbooks.md");
        var names = Enum.GetValues<ProblemKind>().Select(Problem.RunbookOf).OfType<string>().ToList();
        Assert.NotEmpty(names);
        Assert.All(names, name => Assert.Contains($"\n### {name}\n\n", page, StringComparison.Ordinal));
    }

    [Fact]
    public void Only_the_server_program_enables_the_console_by_default()
    {
        var environment = new Dictionary<string, string>();
        Assert.False(new KvStoreServerOptions().ConsoleEnabled);
        Assert.False(KvStoreServerOptionsReader.Read(new SettingSource()).ConsoleEnabled);
        Assert.True(KvStoreServerOptionsReader.Read([], environment).ConsoleEnabled);
        Assert.False(KvStoreServerOptionsReader.Read(["--ConsoleEnabled", "false"], environment).ConsoleEnabled);
    }

    public sealed class ConsoleNode : IAsyncLifetime
    {
        public SingleNode Node { get; } = new();

        public HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false });

        public HttpRequestMessage Call(string name, string body, string type = "application/json") =>
            new(HttpMethod.Post, $"http://{Node.Options.HttpAddress}/console/api/{name}")
            {
                Content = new StringContent(body, Encoding.UTF8, type),
            };

        public async Task InitializeAsync()
        {
            Node.Options = Node.Options with
            {
                ConsoleEnabled = true, ConsoleRemoteKeys = true, ConsoleHosts = "console.example",
            };
            await Node.InitializeAsync();
        }

        public Task DisposeAsync()
        {
            Http.Dispose();
            return Node.DisposeAsync();
        }
    }
}
