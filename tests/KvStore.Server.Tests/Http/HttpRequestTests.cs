using KvStore.Server.Http;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Http;

/// <summary>Covers the OpenAPI document, the refusal of bad requests, and nodes that stop.</summary>
public sealed class HttpRequestTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly HttpClient Plain =
        new(new SocketsHttpHandler { UseProxy = false, Expect100ContinueTimeout = Patiently.Limit });

    private readonly ApiClient _api = new(Plain, node.Endpoint);

    [Fact]
    public async Task The_served_document_has_exactly_the_routes_and_their_parameters()
    {
        var documented =
            from path in (await _api.GetAsync("/openapi.json")).Json["paths"]!.AsObject()
            from operation in path.Value!.AsObject()
            let parameters = (operation.Value!["parameters"]?.AsArray() ?? []).Select(each => OpenApi.Resolve(each!))
                .Where(each => (string?)each["in"] != "header")
                .Select(each => (string?)each["in"] == "path" ? $"{{{each["name"]}}}" : $"{each["name"]}")
            select Describe($"{operation.Key.ToUpperInvariant()} {path.Key}", parameters,
                isPublic: operation.Value!["security"] is not null);
        var routes = HttpRoutes.All.Select(route =>
            Describe(route.Name, route.Query.Concat(route.Segments.Where(part => part[0] == '{')), route.IsPublic));
        Assert.Equal(routes.Order(StringComparer.Ordinal), documented.Order(StringComparer.Ordinal));

        static string Describe(string name, IEnumerable<string> parameters, bool isPublic) =>
            $"{name} {isPublic} {string.Join(' ', parameters.Order(StringComparer.Ordinal))}";
    }

    [Theory]
    [InlineData("GET", "/nothing", null, 404, "openapi.json")]
    [InlineData("GET", "/keyspaces/none/keys/a", null, 404, "none")]
    [InlineData("GET", "/keyspaces/none/keys", null, 404, "none")]
    [InlineData("POST", "keys/a", null, 405, "GET, PUT")]
    [InlineData("PUT", "keys/a?ttl=5", "1", 400, "ttlMs")]
    [InlineData("PUT", "keys/a?fenceToken=5", "1", 400, "fenceLock")]
    [InlineData("GET", "keys/100%", null, 400, "%25")]
    [InlineData("GET", "keys/a?keyEncoding=base64url", null, 400, "base64url")]
    [InlineData("GET", "keys?limit=10001", null, 400, "from 1 to 10000")]
    [InlineData("POST", "transactions", "{", 400, "JSON")]
    [InlineData("POST", "transactions", "{}", 400, "at least one key")]
    [InlineData("POST", "transactions", """{"iff":[]}""", 400, "iff")]
    [InlineData("POST", "transactions", """{"if":[{"key":"a","value":"1","version":1}]}""", 400, "$.if[0]")]
    [InlineData("POST", "transactions", """{"then":[{"get":{"key":"\ud800"}}]}""", 400, "JSON")]
    [InlineData("POST", "queues/q/complete", """{"receipt":"AAAA"}""", 400, "receipt")]
    [InlineData("POST", "transactions", """{"if":[],"if":[]}""", 400, "twice")]
    [InlineData("POST", "transactions", "{} {}", 400, "JSON")]
    [InlineData("GET", "queues/q/dead-letters?cursor=YQ", null, 400, "cursor")]
    [InlineData("POST", "queues/a%2Fb/jobs", "1", 400, "queue name")]
    public async Task A_bad_request_names_its_fault(string method, string path, string? body, int status,
        string text) =>
        Assert.Contains(text, (await _api.SendAsync(method, path, body)).Expect(status)["detail"],
            StringComparison.Ordinal);

    [Fact]
    public async Task Requests_have_limits_of_size_and_depth()
    {
        var tooLarge = new string('x', HttpApi.BodyBytesMax(node.Options) + 1);
        (await _api.PostAsync("transactions", tooLarge, "Expect: 100-continue")).Expect(413);
        var deep = (await _api.PostAsync("transactions", new string('[', 129))).Expect(400);
        Assert.Contains("128", deep["detail"], StringComparison.Ordinal);
        (await _api.SendAsync("PUT", "keys/a", "1", $"Idempotency-Key: {new string('k', 256)}")).Expect(400);
        await _api.PutAsync("chunked", new string('x', 100_000), "Transfer-Encoding: chunked");
    }

    [Theory]
    [InlineData(403, "Origin: http://example.com")]
    [InlineData(403, "Sec-Fetch-Site: cross-site")]
    [InlineData(403, "Host: rebound.example")]
    [InlineData(200, "Host: service.example", "Sec-KvStore-Client: 1")]
    [InlineData(200, "Host: localhost", "Sec-Fetch-Mode: cors")]
    public async Task A_web_page_cannot_call_the_node(int status, params string[] headers) =>
        (await _api.GetAsync("count", headers)).Expect(status);

    [Fact]
    public async Task A_stopping_node_closes_its_watches_and_a_setting_switches_the_API_off()
    {
        var own = new SingleNode();
        try
        {
            await own.InitializeAsync();
            var api = new ApiClient(Plain, own.Endpoint);
            await using var events = api.WatchAsync("watch").GetAsyncEnumerator();
            Assert.True(await events.MoveNextAsync());
            await own.StopAsync();
            Assert.True(await events.MoveNextAsync());
            Assert.Equal("STOPPING", (string?)events.Current.Data["reason"]);

            own.Options = own.Options with { HttpApiEnabled = false };
            await own.InitializeAsync();
            Assert.Contains("HttpApiEnabled", (await api.GetAsync("keys/a")).Expect(404).Text,
                StringComparison.Ordinal);
        }
        finally
        {
            await own.DisposeAsync();
        }
    }

    [Fact]
    public async Task The_space_for_idempotency_keys_follows_its_setting_without_any_SDK_write()
    {
        await using var nodes = await SomeNodes.StartAsync(1, 1, options => options with { SessionMebibytesMax = 1 });
        await using (var sdk = await SingleNode.ConnectAsync(nodes.Endpoints)) await sdk.Cluster.UpgradeAsync();
        var api = new ApiClient(Plain, nodes.Endpoints[0]);
        // Each of the 512 transactions below returns this value. A result of that size is stored whole and not as a
        // digest, so together the results exceed half of SessionMebibytesMax.
        await api.PutAsync("a/value", new string('x', 800), "Idempotency-Key: 0", "Idempotency-Sequence: 1");
        const string body = """{"then":[{"get":{"key":"a/value"}},{"delete":{"key":"a/none"}}]}""";
        var responses = await Task.WhenAll(Enumerable.Range(1, 8).Select(async caller =>
        {
            List<int> statuses = [];
            for (var i = 0; i < 64; i++)
                statuses.Add((await api.PostAsync(
                    "transactions", body, $"Idempotency-Key: {caller}-{i}", "Idempotency-Sequence: 1")).Status);
            return statuses;
        }));
        Assert.Equal([200, 429], responses.SelectMany(statuses => statuses).Distinct().Order());
    }

    [Fact]
    public async Task A_new_leader_returns_the_first_result_of_an_idempotency_key()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3);
        await using (var sdk = await SingleNode.ConnectAsync(nodes.Endpoints)) await sdk.Cluster.UpgradeAsync();
        await Patiently.UntilAsync(
            () => nodes.Servers.All(server => server.Node!.Map!.ClusterVersion == ClusterVersions.Newest), "upgraded");
        var first = await PutAsync(node: 1);
        var group = nodes.Server(1).Node!.Map!.Resolve(KvStore.StateMachine.KeyspaceId.Default, "a"u8)!.Group;
        var leader = nodes.Servers.FirstOrDefault(server => server.Node!.Leads(group))?.Node!.Id.Value ?? 1;
        await nodes.EndAsync(leader);

        Assert.Equal(first.Headers["ETag"], (await PutAsync(node: (int)leader % 3 + 1)).Headers["ETag"]);

        async Task<ApiResponse> PutAsync(int node)
        {
            var (api, response) = (new ApiClient(Plain, nodes.Endpoints[node - 1]), default(ApiResponse));
            await Patiently.UntilAsync(
                async () => (response = await api.SendAsync("PUT", "keys/a", "1", "Idempotency-Key: k")).Status < 500,
                "the group has a leader");
            return response!.Expect(204);
        }
    }
}
