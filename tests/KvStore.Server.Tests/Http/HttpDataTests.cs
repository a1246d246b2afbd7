using System.Net.ServerSentEvents;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Server.Forwarding;

namespace KvStore.Server.Tests.Http;

/// <summary>Keys, lists, transactions, watches and idempotency keys.</summary>
public sealed class HttpDataTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    [Fact]
    public async Task Every_key_is_reachable_and_its_value_cannot_run_as_a_page()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("keys");
        (string Url, KvBytes Key)[] keys =
        [
            ("a/../b//", "a/../b//"), ("../../../../health", "../../../../health"), ("50%25+%2F%3F", "50%+/?"),
            ("%FF%c3", new byte[] { 0xFF, 0xC3 }), ("AAE?keyEncoding=base64url", new byte[] { 0, 1 }),
            (string.Concat(Enumerable.Repeat("%20", 4096)), new string(' ', 4096)),
        ];
        foreach (var (url, key) in keys)
        {
            await one.PutAsync(url, "<script>");
            Assert.Equal("<script>", (await cluster.Sdk.Keyspace("keys").GetAsync(key))?.ValueText);
            var read = (await two.GetAsync($"keys/{url}")).Expect(200);
            Assert.Equal(("<script>", "application/octet-stream", "nosniff"),
                (read.Text, read.Headers["Content-Type"], read.Headers["X-Content-Type-Options"]));
        }
        Assert.Equal("AAE=", (string?)(await two.GetAsync("keys?prefix=%00")).Json["items"]![0]!["keyBase64"]);
        var large = new string('x', 1 << 20);
        await one.PutAsync("large", large);
        Assert.Equal(large, (await two.GetAsync("keys/large")).Text);
    }

    [Fact]
    public async Task A_follower_refuses_an_oversized_transaction_as_the_leader_does()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("oversized");
        var puts = "abcd".Select(key => $$$"""{"put":{"key":"{{{key}}}","value":"{{{new string('x', 1 << 20)}}}"}}""");
        foreach (var api in (ApiClient[])[one, two])
        {
            var refused = await api.PostAsync("transactions", $$"""{"then":[{{string.Join(',', puts)}}]}""");
            Assert.Contains("the limit is 4194304", refused.Expect(400).Text, StringComparison.Ordinal);
            Assert.NotEqual(true, (bool?)refused.Json["outcomeUnknown"]);
        }
    }

    [Fact]
    public async Task A_large_result_of_a_forwarded_write_is_fetched_without_repeating_the_write()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("fetched");
        var (users, text) = (cluster.Users, new string('x', 100_000));
        await one.PutAsync("a", $$"""{"text":"{{text}}","list":[]}""");
        foreach (var (i, server) in users.Servers.Index())
            await Patiently.UntilAsync(
                () => server.Node!.Forwarder.TryReach(new((ulong)(2 - i))), "the node can forward in frames");
        foreach (var api in (ApiClient[])[one, two, one, two])
        {
            var patched = await api.SendAsync("PATCH", "keys/a", """[{"op":"add","path":"/list/-","value":1}]""",
                "Content-Type: application/json-patch+json");
            Assert.Contains(text, patched.Expect(200).Text, StringComparison.Ordinal);
        }
        Assert.EndsWith("[1,1,1,1]}", (await two.GetAsync("keys/a")).Text, StringComparison.Ordinal);

        var map = users.Servers[0].Node!.Map!;
        var group = map.Resolve(map.FindKeyspace("fetched")!.Id, "a"u8)!.Group;
        var leader = Array.FindIndex(users.Servers, server => server.Node!.Leads(group));
        var peer = users.Homes[1 - leader].Options.TlsCertificateFile;
        var reply = await Pipeline.FrameCall.MakeAsync(users.Servers[leader], peer, "root", "Get",
            new Protocol.V1.GetRequest { Keyspace = "fetched", Key = Google.Protobuf.ByteString.CopyFromUtf8("a") });
        Assert.Empty(reply.Response);
        var channel = users.Dial(peer, leader);
        Assert.Contains(text, (await FetchAsync()).Text, StringComparison.Ordinal);
        Assert.Equal(global::Grpc.Core.StatusCode.Unavailable, (await FetchAsync()).Status);

        Task<Access.AnyCall> FetchAsync() =>
            Access.AnyCall.MakeAsync(channel, "Kv/Get", null, new() { { LargeResponses.Header, reply.Ticket } });
    }

    [Fact]
    public async Task Entity_tags_give_compare_and_swap()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("tags");
        (await one.GetAsync("keys/a")).Expect(404, "KEY_NOT_FOUND");
        (await one.SendAsync("PUT", "keys/a", "0", "If-Match: *")).Expect(412);
        var first = (await one.PutAsync("a?ttlMs=3600000", "1", "If-None-Match: *")).Headers["ETag"];
        var refused = (await two.SendAsync("PUT", "keys/a", "2", "If-None-Match: *")).Expect(412);
        Assert.Equal(first, refused.Headers["ETag"]);
        (await two.GetAsync("keys/a?consistency=follower", $"If-None-Match: {first}")).Expect(304);
        var second = (await two.PutAsync("a?keepTtl=true", "2", $"If-Match: {first}")).Headers["ETag"];
        Assert.Contains("KvStore-Ttl-Ms", (await one.SendAsync("HEAD", "keys/a", null)).Expect(200).Headers);
        Assert.Equal("1", (await one.GetAsync($"keys/a?revision={first.Trim('"')}")).Text);
        (await one.SendAsync("DELETE", "keys/a", null, $"If-Match: {first}")).Expect(412);
        Assert.Equal("1", (await one.SendAsync("DELETE", "keys/a", null, $"If-Match: {second}"))["deleted"]);
    }

    [Fact]
    public async Task Updates_run_alone_and_in_transactions()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("updates");
        Assert.Equal("9", (await PatchAsync("stock", """{"increment":"9"}"""))["value"]);
        var oversold = (await PatchAsync("stock", """{"increment":-10,"min":0}""")).Expect(409, "OUT_OF_BOUNDS");
        Assert.Equal("9", oversold["currentValue"]);
        Assert.Equal("false", (await PatchAsync("stock", """{"keepMax":"3"}"""))["changed"]);
        Assert.Equal("log/00000000000000000001",
            (await PatchAsync("last", """{"append":{"prefix":"log/","value":"x"}}"""))["key"]);
        await PatchAsync("doc", """{"a":1.0}""", "Content-Type: application/merge-patch+json");
        var patched = await PatchAsync(
            "doc", """[{"op":"add","path":"/b","value":2}]""", "Content-Type: application/json-patch+json");
        Assert.Equal("""{"a":1.0,"b":2}""", patched["value"]);
        var result = await two.PostAsync("transactions", """
            {"if":[{"key":"stock","op":"lt","integer":"10"}],"then":[{"update":{"key":"doc","mergePatch":{"a":null}}}]}
            """);
        Assert.Equal("""{"b":2}""", (string?)result.Expect(200).Json["results"]![0]!["value"]);

        Task<ApiResponse> PatchAsync(string key, string body, params string[] headers) =>
            one.SendAsync("PATCH", $"keys/{key}", body, headers);
    }

    [Fact]
    public async Task Lists_and_counts_are_whole_across_a_split_a_move_and_nodes()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("lists");
        string[] keys = ["p/a", "p/b/1", "p/b/2", "p/b/3", "p/c", "p/d/1", "p/e"];
        foreach (var key in keys.Append("q")) await one.PutAsync(key, "v");
        var first = await one.GetAsync("keys?prefix=p/&limit=2");
        await cluster.SplitAndMoveAsync("lists", "p/b/3");

        Assert.Equal(keys[2..], await ListAsync("prefix=p/&limit=2", first["cursor"]));
        Assert.Equal(Enumerable.Reverse(keys), await ListAsync("start=p&end=q&limit=3&reverse=true&keysOnly=true"));
        string[] grouped = ["p/a", "p/b/", "p/c", "p/d/", "p/e"];
        Assert.Equal(grouped, await ListAsync("prefix=p/&delimiter=/&limit=1"));
        Assert.Equal(Enumerable.Reverse(grouped), await ListAsync("prefix=p/&delimiter=/&limit=1&reverse=true"));
        Assert.Equal(grouped, (await ListAsync("prefix=p/&delimiter=/")).Order(StringComparer.Ordinal));
        Assert.Equal("7", (await two.GetAsync("count?prefix=p/"))["count"]);
        (await one.GetAsync($"keys?prefix=q&cursor={first["cursor"]}")).Expect(400);
        var page = await cluster.Sdk.Keyspace("lists").ScanPageAsync(KvRange.Prefix("p/"), 1, first["cursor"]);
        Assert.Equal(keys[2], page.Items[0].KeyText);

        async Task<List<string>> ListAsync(string query, string? cursor = null)
        {
            var json = (await two.GetAsync($"keys?{query}&cursor={cursor}")).Expect(200).Json;
            List<string> found = [.. json["items"]!.AsArray().Concat(json["prefixes"]?.AsArray() ?? [])
                .Select(item => (string)(item!["key"] ?? item["prefix"])!)];
            return (string?)json["cursor"] is { } next ? [.. found, .. await ListAsync(query, next)] : found;
        }
    }

    [Theory]
    [InlineData("false", "a b c d")]
    [InlineData("true", "d c b a")]
    public async Task A_list_of_large_values_in_one_range_is_whole_and_its_token_covers_the_page(string reverse,
        string expected)
    {
        var (one, two) = await cluster.CreateKeyspaceAsync($"large-{reverse}");
        var keys = expected.Split(' ');
        foreach (var key in keys) await one.PutAsync(key, new string('v', 400_000));

        var first = await one.GetAsync($"keys?reverse={reverse}");
        var second = await two.GetAsync($"keys?reverse={reverse}&cursor={first["cursor"]}");
        Assert.Equal(keys[..3], first.Json["items"]!.AsArray().Select(item => (string)item!["key"]!));
        Assert.Equal(keys[3..], second.Json["items"]!.AsArray().Select(item => (string)item!["key"]!));
        Assert.Null(second["cursor"]);

        var check = $$"""{"if":[{"unchanged":"{{first["readToken"]}}"}]}""";
        Assert.Equal("true", (await two.PostAsync("transactions", check))["succeeded"]);
        await one.PutAsync(keys[2], "changed");
        Assert.Equal("false", (await two.PostAsync("transactions", check))["succeeded"]);
    }

    [Fact]
    public async Task A_transaction_spans_groups_and_detects_a_phantom()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("transactions");
        await cluster.SplitAndMoveAsync("transactions", "m");
        await one.PutAsync("a", "1");
        var commit = $$$"""
            {"if":[{"unchanged":"{{{(await one.GetAsync("keys"))["readToken"]}}}"},{"key":"a","value":"1"}],
             "then":[{"delete":{"prefix":"b"}},{"transaction":{"then":[{"put":{"key":"z","valueBase64":"AA=="}}]}}],
             "else":[{"get":{"start":"","reverse":true}}]}
            """;
        var committed = (await two.PostAsync("transactions", commit, "Idempotency-Key: t")).Expect(200);
        Assert.Equal("true", committed["succeeded"]);
        Assert.Equal(committed.Text, (await one.PostAsync("transactions", commit, "Idempotency-Key: t")).Text);

        var conflict = (await one.PostAsync("transactions", commit)).Expect(200);
        Assert.Equal("false", conflict["succeeded"]);
        Assert.Equal(["AA==", "1"],
            conflict.Json["results"]![0]!["items"]!.AsArray().Select(e => (string?)(e!["value"] ?? e["valueBase64"])));
    }

    [Fact]
    public async Task A_watch_follows_a_move_and_resumes_through_another_node()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("watches");
        string? id;
        await using (var events = one.WatchAsync("watch").GetAsyncEnumerator())
        {
            Assert.True(await events.MoveNextAsync());
            Assert.Equal("ready", events.Current.EventType);
            await cluster.SplitAndMoveAsync("watches", "m");
            await two.PutAsync("z", "1");
            Assert.Equal(["put z"], await ReadAsync(events, 1));
            id = events.Current.EventId;
        }
        await one.PutAsync("a", "2");
        (await one.SendAsync("DELETE", "keys/z", null)).Expect(200);

        await using var resumed = two.WatchAsync("watch?previous=true", $"Last-Event-ID: {id}").GetAsyncEnumerator();
        Assert.Equal(["delete z", "put a"], (await ReadAsync(resumed, 2)).Order(StringComparer.Ordinal));
        (await two.GetAsync("watch", "Last-Event-ID: nonsense")).Expect(400);
    }

    [Fact]
    public async Task A_write_with_an_idempotency_key_applies_once_across_a_split_and_a_move()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("once");
        var attempts = await Task.WhenAll(Enumerable.Range(0, 8).Select(i => AddAsync(i % 2 == 0 ? one : two, "z")));
        await cluster.SplitAndMoveAsync("once", "m");
        Assert.All(attempts.Append(await AddAsync(two, "z")), attempt => Assert.Equal("1", attempt["value"]));
        Assert.Equal("1", (await one.GetAsync("keys/z")).Text);

        // The reuse of an idempotency key is detected across ranges, whether its first use was before or after the
        // split.
        foreach (var key in (string[])["Idempotency-Key: k", "Idempotency-Key: later"])
        {
            (await AddAsync(one, "z", key)).Expect(200);
            (await AddAsync(two, "a", key)).Expect(422, "IDEMPOTENCY_KEY_REUSED");
        }
        (await one.GetAsync("keys/a")).Expect(404);

        string[] First() => ["Idempotency-Key: series", "Idempotency-Sequence: 1"];
        Assert.Equal("1", (await AddAsync(one, "n", First()))["value"]);
        Assert.Equal("1", (await AddAsync(two, "n", First()))["value"]);
        Assert.Equal("2", (await AddAsync(one, "n", "Idempotency-Key: series", "Idempotency-Sequence: 2"))["value"]);
        Assert.Equal("true", (await AddAsync(one, "n", First())).Expect(409)["outcomeUnknown"]);

        static Task<ApiResponse> AddAsync(ApiClient node, string key, params string[] headers) => node.SendAsync(
            "PATCH", $"keys/{key}", """{"increment":"1"}""", headers is [] ? ["Idempotency-Key: k"] : headers);
    }

    private static async Task<List<string>> ReadAsync(IAsyncEnumerator<SseItem<JsonNode>> events, int count)
    {
        List<string> changes = [];
        while (changes.Count < count && await events.MoveNextAsync())
            changes.AddRange(
                events.Current.Data["changes"]!.AsArray().Select(c => $"{c!["type"]} {c["entry"]!["key"]}"));
        return changes;
    }
}
