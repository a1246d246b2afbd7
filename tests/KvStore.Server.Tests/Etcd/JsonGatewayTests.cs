using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace KvStore.Server.Tests.Etcd;

public sealed class JsonGatewayTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        BaseAddress = new Uri(node.Endpoint), Timeout = Patiently.Limit,
    };

    [Theory]
    [InlineData("/v3", "1.1")]
    [InlineData("/v3beta", "2.0")]
    public async Task Keys_are_written_and_read(string prefix, string version)
    {
        var key = Base64(prefix);
        var (_, put) = await SendAsync($"{prefix}/kv/put", $$"""{"key":"{{key}}","value":"MQ=="}""", Configure);
        var (status, range) = await SendAsync($"{prefix}/kv/range", $$"""{"key":"{{key}}"}""", Configure);
        var revision = (string)put["header"]!["revision"]!;
        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Equal(
            $$"""[{"key":"{{key}}","create_revision":"{{revision}}","mod_revision":"{{revision}}","version":"1","value":"MQ=="}]""",
            range["kvs"]!.ToJsonString());

        void Configure(HttpRequestMessage request) => (request.Version, request.VersionPolicy) =
            (Version.Parse(version), HttpVersionPolicy.RequestVersionExact);
    }

    [Theory]
    [InlineData("/v3/kv/put", "", 400, 3, "etcdserver: key is not provided")]
    [InlineData("/v3/kv/range", """{"key":"YQ==","revision":99999}""", 400, 11, "etcdserver: mvcc: required revision is a future revision")]
    [InlineData("/v3/kv/lease/revoke", """{"ID":"12345"}""", 404, 5, "etcdserver: requested lease not found")]
    [InlineData("/v3/auth/authenticate", """{"name":"a"}""", 400, 9, "etcdserver: authentication is not enabled")]
    [InlineData("/v3/auth/enable", "{}", 400, 9, "etcdserver: root user does not exist")]
    [InlineData("/v3/cluster/member/promote", "{}", 501, 12, "KvStore does not support MemberPromote")]
    [InlineData("/v3/kv/put", """{"key":"!"}""", 400, 3, "the request is not valid: invalid value for 'key': expected base64")]
    [InlineData("/v3/kv/put", """{"key":""", 400, 3, "the request is not valid: ")]
    [InlineData("/v3/kv/put", "{} {}", 400, 3, "the request is not valid: expected one JSON object")]
    [InlineData("/v3/kv/get", "{}", 404, 5, "Not Found")]
    public async Task Errors_have_a_status_a_code_and_both_texts(string path, string body, int http, int code,
        string text)
    {
        var (status, error) = await SendAsync(path, body);
        Assert.Equal((http, code), ((int)status, (int)error["code"]!));
        Assert.StartsWith(text, (string)error["message"]!, StringComparison.Ordinal);
        Assert.Equal((string)error["message"]!, (string)error["error"]!);
    }

    [Theory]
    [InlineData("/v3/kv/put", 7 << 20)]
    [InlineData("/v3/watch", 7 << 20)]
    public async Task An_oversized_request_is_refused(string path, int bytes)
    {
        var (status, error) = await SendAsync(path, $$"""{"key":"{{new string('A', bytes)}}"}""");
        Assert.Equal(HttpStatusCode.BadRequest, status);
        Assert.Contains("etcdserver: request is too large", error.ToJsonString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stream_takes_several_requests_and_ends_with_its_error()
    {
        await SendAsync("/v3/lease/grant", """{"ID":77,"TTL":600}""");
        using var lines = await StreamAsync("/v3/lease/keepalive", """{"ID":77} {"ID":"78"}""" + "\n");
        Assert.Equal("600", (string)(await NextAsync(lines))["result"]!["TTL"]!);
        Assert.Null((await NextAsync(lines))["result"]!["TTL"]);
        Assert.Null(await lines.ReadLineAsync());

        var (status, refusal) = await SendAsync("/v3/watch", """{"create_request":1}""");
        Assert.Equal(HttpStatusCode.BadRequest, status);
        var error = refusal["error"]!;
        Assert.Equal((3, 3, 400), ((int)error["code"]!, (int)error["grpc_code"]!, (int)error["http_code"]!));
    }

    [Fact]
    public async Task A_watch_reads_requests_as_they_arrive_and_sends_each_message_as_one_chunk()
    {
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPEndPoint.Parse(node.Options.ClientAddress));
        using var reader = new StreamReader(socket.GetStream());
        await WriteAsync("POST /v3/watch HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n");
        await WriteChunkAsync("""{"create_request":{"key":""");
        await WriteChunkAsync($"\"{Base64("chunks")}\"}}}}");
        string? header;
        do header = await reader.ReadLineAsync().WaitAsync(Patiently.Limit);
        while (header is { Length: > 0 });
        Assert.True((bool)(await ReadChunkAsync())["created"]!);

        var value = Base64(new string('x', 100_000));
        await SendAsync("/v3/kv/put", $$"""{"key":"{{Base64("chunks")}}","value":"{{value}}"}""");
        Assert.Equal(value, (string)(await ReadChunkAsync())["events"]![0]!["kv"]!["value"]!);
        await WriteChunkAsync("""{"cancel_request":{}}""");
        Assert.True((bool)(await ReadChunkAsync())["canceled"]!);

        Task WriteAsync(string text) => socket.GetStream().WriteAsync(Encoding.ASCII.GetBytes(text)).AsTask();

        Task WriteChunkAsync(string text) => WriteAsync($"{text.Length:x}\r\n{text}\r\n");

        async Task<JsonNode> ReadChunkAsync()
        {
            var chunk = new char[Convert.ToInt32(await reader.ReadLineAsync().WaitAsync(Patiently.Limit), 16) + 2];
            await reader.ReadBlockAsync(chunk).AsTask().WaitAsync(Patiently.Limit);
            return JsonNode.Parse(new string(chunk))!["result"]!;
        }
    }

    [Fact]
    public async Task An_open_watch_is_told_that_the_node_stops()
    {
        using var lines = await StreamAsync("/v3/watch", """{"create_request":{"key":"YQ=="}}""");
        Assert.True((bool)(await NextAsync(lines))["result"]!["created"]!);
        await node.StopAsync();
        await node.InitializeAsync();
        Assert.Equal("etcdserver: server stopped", (string)(await NextAsync(lines))["error"]!["message"]!);
    }

    [Theory]
    [InlineData("/version", """{"etcdserver":"3.6.0","etcdcluster":"3.6.0","storage":"3.6.0"}""")]
    [InlineData("/health", """{"health":"true","reason":""}""")]
    [InlineData("/livez", "ok\n")]
    [InlineData("/readyz", "ok\n")]
    [InlineData("/livez/serializable_read", "ok\n")]
    [InlineData("/readyz/linearizable_read?verbose", "[+]linearizable_read ok\nok\n")]
    [InlineData("/readyz?verbose&exclude=data_corruption&exclude=non_learner",
        "[+]serializable_read ok\n[+]linearizable_read ok\nok\n")]
    public async Task Probes_answer_as_etcd_does(string path, string expected) =>
        Assert.Equal(expected, await _http.GetStringAsync(new Uri(path, UriKind.Relative)));

    /// <summary>A browser sends these headers for a script or a form on another site, or after DNS rebinding.</summary>
    [Theory]
    [InlineData("127.0.0.1", "Origin", "http://other.example")]
    [InlineData("127.0.0.1", "Origin", "null")]
    [InlineData("rebound.example", "Origin", "http://rebound.example")]
    [InlineData("127.0.0.1", "Sec-Fetch-Site", "cross-site")]
    [InlineData("127.0.0.1", "Sec-Fetch-Site", "same-origin")]
    public async Task A_web_page_can_neither_read_nor_write(string host, string header, string value)
    {
        var body = $$"""{"key":"{{Base64("from a page")}}"}""";
        foreach (var path in (string[])["/v3/kv/put", "/v3beta/kv/range", "/v3/watch", "/version"])
        {
            var (status, error) = await SendAsync(path, body, request =>
            {
                request.Headers.Host = host;
                request.Headers.Add(header, value);
            });
            Assert.Equal(HttpStatusCode.Forbidden, status);
            Assert.Contains("web pages", (string)error["message"]!, StringComparison.Ordinal);
        }
        Assert.Null((await SendAsync("/v3/kv/range", body)).Body["kvs"]);
    }

    /// <summary>A page can send a GET without an Origin header, so no call may be reachable by GET.</summary>
    [Fact]
    public async Task Calls_need_POST_and_responses_allow_no_other_origin()
    {
        using var response = await _http.GetAsync(new Uri("/v3/cluster/member/list", UriKind.Relative));
        Assert.Equal(HttpStatusCode.MethodNotAllowed, response.StatusCode);
        Assert.Equal(["same-origin"], response.Headers.GetValues("Cross-Origin-Resource-Policy"));
        Assert.False(response.Headers.Contains("Access-Control-Allow-Origin"));
    }

    /// <summary>
    /// Without TLS, browsers use only HTTP/1.1, so a page cannot reach gRPC through DNS rebinding either.
    /// </summary>
    [Theory]
    [InlineData("/kvstore.v1.Cluster/GetMap")]
    [InlineData("/etcdserverpb.Cluster/MemberList")]
    public async Task gRPC_is_refused_over_HTTP_1(string path)
    {
        using var content = new ByteArrayContent(new byte[5]) { Headers = { ContentType = new("application/grpc") } };
        using var response = await _http.PostAsync(new Uri(path, UriKind.Relative), content);
        Assert.Equal(HttpStatusCode.UpgradeRequired, response.StatusCode);
    }

    [Fact]
    public async Task A_client_behind_a_load_balancer_may_send_any_host()
    {
        var (status, list) = await SendAsync("/v3/cluster/member/list", "{}", request =>
        {
            request.Headers.Host = "etcd.internal.example:2379";
            request.Headers.Add("X-Forwarded-For", "192.0.2.1");
            request.Headers.Add("Sec-Fetch-Mode", "cors");
        });
        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Equal(node.Endpoint, (string)list["members"]![0]!["clientURLs"]![0]!);
    }

    public void Dispose() => _http.Dispose();

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private static async Task<JsonNode> NextAsync(StreamReader lines) =>
        JsonNode.Parse((await lines.ReadLineAsync().WaitAsync(Patiently.Limit))!)!;

    private async Task<(HttpStatusCode Status, JsonNode Body)> SendAsync(string path, string body,
        Action<HttpRequestMessage>? configure = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, path) { Content = new StringContent(body) };
        configure?.Invoke(request);
        using var response = await _http.SendAsync(request);
        return (response.StatusCode, JsonNode.Parse(await response.Content.ReadAsStringAsync())!);
    }

    private async Task<StreamReader> StreamAsync(string path, string body)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, path) { Content = new StringContent(body) };
        var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        return new StreamReader(await response.Content.ReadAsStreamAsync());
    }
}
