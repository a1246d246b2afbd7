using System.Net.Sockets;
using System.Text;

namespace KvStore.Server.Tests.Http;

/// <summary>The methods and headers of RFC 9110, as proxies and generic clients send them.</summary>
public sealed class HttpSemanticsTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const string MergePatch = "Content-Type: application/merge-patch+json";
    private static readonly HttpClient Plain = new(new SocketsHttpHandler { UseProxy = false });

    private readonly ApiClient _api = new(Plain, node.Endpoint);

    [Theory]
    [InlineData(415, "PUT keys/a", "Content-Encoding: gzip")]
    [InlineData(501, "PUT keys/a", "Transfer-Encoding: gzip, chunked")]
    [InlineData(400, "PUT keys/a", "Content-Range: bytes 5-6/10")]
    [InlineData(400, "PUT keys/a", "Range: bytes=5-6")]
    [InlineData(400, "PUT keys/a", "X-HTTP-Method-Override: PATCH")]
    [InlineData(400, "PUT keys/a", "If-Unmodified-Since: Thu, 01 Jan 2015 00:00:00 GMT")]
    [InlineData(400, "PUT keys/a", "If-None-Match: \"*\"")]
    [InlineData(417, "PUT keys/a", "Expect: a-miracle")]
    [InlineData(400, "PUT keys/a", "Content-Type: text/plain\r\nContent-Type: text/html")]
    [InlineData(400, "POST queues/q/jobs", "If-None-Match: *")]
    public async Task A_header_that_cannot_be_honoured_refuses_the_write(int status, string request, string header)
    {
        var (address, parts) = (new Uri(node.Endpoint), request.Split(' '));
        using var client = new TcpClient(address.Host, address.Port);
        var body = status == 501 ? "\r\n0\r\n\r\n" : "Content-Length: 2\r\n\r\n{}";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(
            $"{parts[0]} /v1/keyspaces/default/{parts[1]} HTTP/1.1\r\nHost: localhost\r\n{header}\r\n{body}"));
        using var reader = new StreamReader(client.GetStream());
        Assert.StartsWith($"HTTP/1.1 {status} ", await reader.ReadLineAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Conditions_accept_lists_and_foreign_tags()
    {
        var old = (await _api.PutAsync("tag", "1")).Headers["ETag"];
        var stored = await _api.PutAsync("tag", "2", $"If-Match: \"0\", \"a,b\", W/{old}, \"999999\"");
        var tag = stored.Headers["ETag"];
        Assert.Contains("no-transform", stored.Headers["Cache-Control"], StringComparison.Ordinal);
        foreach (var condition in (string[])[$"If-Match: {tag[..^1]}-gzip\"", $"If-Match: {old}, \"0\"",
            $"If-None-Match: {old}, {tag}"])
            (await _api.SendAsync("PUT", "keys/tag", "3", condition)).Expect(412);
        (await _api.GetAsync("keys/tag", $"If-None-Match: \"x\", {tag}")).Expect(304);
        Assert.Equal("2", (await _api.GetAsync("keys/tag", "If-None-Match: \"x\"", "Range: bytes=1-")).Text);
    }

    [Fact]
    public async Task Every_path_has_OPTIONS_and_a_finite_GET_has_HEAD()
    {
        Assert.Equal("GET, HEAD, OPTIONS", (await _api.SendAsync("OPTIONS", "count", null)).Headers["Allow"]);
        Assert.Empty((await _api.SendAsync("HEAD", "count", null)).Expect(200).Text);
        (await _api.SendAsync("HEAD", "watch", null)).Expect(405);
    }

    [Fact]
    public async Task A_JSON_body_may_have_a_byte_order_mark()
    {
        await UpgradeAsync();
        (await _api.SendAsync("PATCH", "keys/mark", "\uFEFF{\"a\":1}", MergePatch)).Expect(200);
        Assert.Equal("""{"a":1,"b":2}""",
            (await _api.SendAsync("PATCH", "keys/mark", "\uFEFF{\"mergePatch\":{\"b\":2}}"))["value"]);
    }

    [Fact]
    public async Task A_failed_update_is_reported_in_the_terms_of_its_request()
    {
        await UpgradeAsync();
        await _api.PutAsync("p", "text");
        Assert.StartsWith("update of 'p'", (await _api.SendAsync("PATCH", "keys/p", """{"increment":"1"}"""))["detail"],
            StringComparison.Ordinal);
        var nested = await _api.PostAsync("transactions", """
            {"then":[{"transaction":{"else":[{"get":{"key":"q"}},{"update":{"key":"p","increment":1}}],
              "if":[{"key":"p","exists":false}]}}]}
            """);
        Assert.StartsWith("$.then[0].transaction.else[1]: update of 'p'", nested["detail"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_minimal_response_omits_documents_but_not_integers()
    {
        await UpgradeAsync();
        const string prefer = "Prefer: wait=5, return=minimal";
        var patched = await _api.SendAsync("PATCH", "keys/doc", """{"a":1}""", MergePatch, prefer);
        Assert.Equal(("""{"key":"doc","changed":true}""", "return=minimal"),
            (patched.Text, patched.Headers["Preference-Applied"]));
        var both = await _api.PostAsync("transactions", """
            {"then":[{"update":{"key":"doc","mergePatch":{"b":2}}},{"update":{"key":"sum","increment":"1"}}]}
            """, prefer);
        Assert.Equal([null, "1"], both.Json["results"]!.AsArray().Select(result => (string?)result!["value"]));
    }

    [Fact]
    public async Task The_retry_of_a_minimal_patch_has_no_document_instead_of_an_empty_one()
    {
        await UpgradeAsync();
        const string key = "Idempotency-Key: minimal";
        await _api.SendAsync("PATCH", "keys/retried", """{"a":1}""", MergePatch, key, "Prefer: return=minimal");
        Assert.Equal("""{"key":"retried","changed":true}""",
            (await _api.SendAsync("PATCH", "keys/retried", """{"a":1}""", MergePatch, key)).Text);
    }

    [Fact]
    public async Task An_integer_condition_names_a_trailing_newline()
    {
        await UpgradeAsync();
        await _api.SendAsync("PUT", "keys/echoed", "5\n");
        var result = await _api.PostAsync("transactions", """{"if":[{"key":"echoed","integer":"5"}]}""");
        Assert.Contains("ends with a newline", result["warning"], StringComparison.Ordinal);
    }

    private async Task UpgradeAsync()
    {
        await using var sdk = await SingleNode.ConnectAsync([node.Endpoint]);
        await sdk.Cluster.UpgradeAsync();
    }
}
