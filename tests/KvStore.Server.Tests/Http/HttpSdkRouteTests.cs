using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Server.Tests.Http;

/// <summary>
/// Tests the HTTP routes for keyspaces, indexes, TTLs and job queues. The SDKs for other languages call these routes
/// instead of implementing the logic themselves.
/// </summary>
public sealed class HttpSdkRouteTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    private const string Take = """{"ttlMs":600000,"waitMs":50000,"maxAttempts":1}""";

    [Fact]
    public async Task A_keyspace_is_created_and_dropped_once_and_only_by_an_administrator()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("admin");
        const string create = """{"name":"shop","sharding":"never"}""";
        foreach (var node in (ApiClient[])[one, two])
            (await node.PostAsync("/keyspaces", create, "Idempotency-Key: c")).Expect(204);
        (await one.PostAsync("/keyspaces", create)).Expect(409);
        (await one.PostAsync("/keyspaces", """{"name":"shop","sharding":"never","ifNotExists":true}""")).Expect(204);
        (await two.SendAsync("PUT", "/keyspaces/shop/keys/a", "1")).Expect(204);

        var user = cluster.Connect(await cluster.Users.AddAsync("ann", Access.UserCluster.On("app/")));
        (await user.PostAsync("/keyspaces/shop/drop")).Expect(403);
        Assert.Equal(cluster.Users.Homes.Select(home => home.Options.ClientAddress),
            (await user.GetAsync("/nodes")).Json["nodes"]!.AsArray().Select(node => (string?)node!["address"]));

        (await one.PostAsync("/keyspaces/shop/drop", null, "Idempotency-Key: d")).Expect(204);
        (await one.PostAsync("/keyspaces/shop/drop")).Expect(404);
        (await one.PostAsync("/keyspaces", create)).Expect(204);
        (await two.PostAsync("/keyspaces/shop/drop", null, "Idempotency-Key: d")).Expect(204);
        (await two.GetAsync("/keyspaces/shop/keys/a")).Expect(404, "KEY_NOT_FOUND");
    }

    [Fact]
    public async Task An_index_is_managed_and_queried_with_plain_urls()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("indexed");
        const string definition = """{"fields":[{"pointer":"/c"},{"pointer":"/n","type":"integer"}],"unique":true}""";
        var status = (await one.SendAsync("PUT", "indexes/i?prefix=u/", definition)).Expect(200);
        while (status["state"] == "building") status = await one.GetAsync("indexes/i?prefix=u/&waitMs=5000");
        foreach (var n in (int[])[9, 10, 11]) await one.PutAsync($"u/{n}", $$"""{"c":"a b","n":{{n}}}""");

        Assert.Equal(["u/10"], KeysOf(await two.GetAsync("indexes/i/query?prefix=u/&eq=a+b&eq=10")));
        Assert.Equal(["u/11", "u/10"], KeysOf(await two.GetAsync("indexes/i/query?prefix=u/&eq=a+b&gt=9&reverse")));
        Assert.Equal("2", (await two.GetAsync("indexes/i/count?prefix=u/&eq=a+b&le=10"))["count"]);
        var refusal = (await two.SendAsync("PUT", "keys/u/x", """{"c":"a b","n":9}""")).Expect(409, "UNIQUE_VIOLATION");
        Assert.Equal(("i", """["a b",9]"""), (refusal["index"], refusal.Json["indexValues"]!.ToJsonString()));
        foreach (var query in (string[])["", "?prefix=u/&eq=a&eq=x", "?prefix=u/&gt=a&ge=a"])
            (await two.GetAsync($"indexes/i/query{query}")).Expect(400);
        var user = cluster.Connect(await cluster.Users.AddAsync("ida", Access.UserCluster.On("app/")), 0, "indexed");
        (await user.GetAsync("indexes/i/query?prefix=u/")).Expect(403);

        var read = await two.PostAsync("indexes/i/query?prefix=u/",
            """{"eq":["a b",9],"transaction":{"writes":[{"delete":{"prefix":"u/"}}]}}""");
        Assert.Empty(KeysOf(read));
        var commit = $$"""{"if":[{"unchanged":"{{read["readToken"]}}"}]}""";
        Assert.Equal("true", (await one.PostAsync("transactions", commit))["succeeded"]);
        (await one.PostAsync("/keyspaces/default/transactions", commit)).Expect(400);

        Assert.Single((await two.GetAsync("indexes")).Json["items"]!.AsArray());
        Assert.Empty((await two.PostAsync("indexes/i/verify?prefix=u/", "{}")).Json["problems"]!.AsArray());
        Assert.Equal("true", (await two.PostAsync("indexes/i/drop?prefix=u/"))["existed"]);

        static IEnumerable<string?> KeysOf(ApiResponse page) =>
            page.Expect(200).Json["items"]!.AsArray().Select(item => (string?)item!["key"]);
    }

    [Fact]
    public async Task The_body_of_a_delete_is_ignored_also_by_its_idempotency_key()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("bodies");
        await one.PutAsync("a", "1");
        foreach (var body in (string?[])["not JSON", "{}", null])
            Assert.Equal("1", (await two.SendAsync("DELETE", "keys/a", body, "Idempotency-Key: b"))["deleted"]);
    }

    [Fact]
    public async Task Only_the_TTL_of_a_key_changes()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("ttls");
        const string set = """{"then":[{"setTtl":{"key":"a","ttlMs":3600000}}]}""";
        Assert.StartsWith("$.then[0]: setTtl", (await two.PostAsync("transactions", set)).Expect(409)["detail"],
            StringComparison.Ordinal);
        await one.PutAsync("a", "1");
        (await two.PostAsync("transactions", set)).Expect(200);
        Assert.Contains("KvStore-Ttl-Ms", (await one.GetAsync("keys/a")).Headers);
        (await two.PostAsync("transactions", """{"then":[{"setTtl":{"key":"a"}}]}""")).Expect(200);
        var read = await one.GetAsync("keys/a");
        Assert.Equal(("1", false), (read.Text, read.Headers.ContainsKey("KvStore-Ttl-Ms")));
    }

    [Fact]
    public async Task Jobs_are_enqueued_once_and_only_by_the_branch_that_commits()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("outbox");
        await cluster.SplitAndMoveAsync("outbox", "queue/q/s");
        const string body = """
            {"if":[{"key":"order","exists":false}],"else":[{"enqueue":{"queue":"never","payload":"x"}}],
             "then":[{"put":{"key":"order","value":"1"}},{"enqueue":{"queue":"q","payload":"a\n"}},
                     {"enqueue":{"queue":"q","payloadBase64":"/w==","notBeforeMs":8000000000000}}]}
            """;
        var first = (await one.PostAsync("transactions", body, "Idempotency-Key: t")).Expect(200);
        Assert.Equal(first.Text, (await two.PostAsync("transactions", body, "Idempotency-Key: t")).Text);
        Assert.Equal("""{"ready":1,"delayed":1,"deadLetters":0}""", (await two.GetAsync("queues/q/status")).Text);
        Assert.Equal("0", (await one.GetAsync("queues/never"))["count"]);

        var job = (await two.PostAsync("queues/q/take", Take)).Expect(200);
        Assert.Equal(((string?)first.Json["results"]![1]!["id"], "a\n"), (job["id"], job["payload"]));
        var done = await one.PostAsync("queues/q/complete",
            $$$"""{"receipt":"{{{job["receipt"]}}}","then":[{"enqueue":{"queue":"q","payload":"b"}}]}""");
        await using var next = await new KvWorkQueue(cluster.Sdk.WithKeyspace("outbox"), "q").TakeAsync();
        Assert.Equal(((string?)done.Json["results"]![0]!["id"], "b"), (next.Id, next.Payload.ToString()));
    }

    [Fact]
    public async Task A_released_job_keeps_its_attempt()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("released");
        var id = (await one.PostAsync("queues/q/jobs", "job"))["id"];
        for (var round = 0; round < 3; round++)
        {
            var job = (await one.PostAsync("queues/q/take", Take)).Expect(200);
            Assert.Equal((id, "job", "1"), (job["id"], job["payload"], job["attempt"]));
            foreach (var node in (ApiClient[])[two, one])
                (await node.PostAsync("queues/q/release", $$"""{"receipt":"{{job["receipt"]}}"}""",
                    $"Idempotency-Key: {round}")).Expect(204);
        }
    }

    [Fact]
    public async Task Dead_letters_are_listed_retried_and_deleted()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("letters");
        const string path = "queues/q/dead-letters";
        var keys = new Protocol.Queues.QueueKeys("q");
        var writes = Enumerable.Range(100, 140).SelectMany(id => (KvOperation[])
        [
            KvOperation.Put(keys.DeadPayload($"{id}"), "job"),
            KvOperation.Put(keys.DeadReason($"{id}", 3), "broken"),
        ]);
        await cluster.Sdk.WithKeyspace("letters").Transaction().Then(writes).CommitAsync();

        var page = await one.GetAsync(path);
        Assert.Equal("""{"id":"100","payload":"job","attempts":3,"reason":"broken"}""",
            page.Json["items"]![0]!.ToJsonString());
        page = await two.GetAsync($"{path}?limit=40&cursor={page["cursor"]}");
        Assert.Equal(("200", null), ((string?)page.Json["items"]![0]!["id"], page["cursor"]));

        foreach (var node in (ApiClient[])[one, two])
        {
            Assert.Equal("1", (await node.PostAsync($"{path}/100/retry", null, "Idempotency-Key: r"))["count"]);
            Assert.Equal("1", (await node.SendAsync("DELETE", $"{path}/101", null, "Idempotency-Key: d"))["count"]);
        }
        Assert.Equal("0", (await one.PostAsync($"{path}/101/retry"))["count"]);
        var batch = await one.PostAsync($"{path}/delete-all", "{}");
        Assert.Equal("128", batch["count"]);
        Assert.Equal("""{"count":10}""",
            (await two.PostAsync($"{path}/retry-all", $$"""{"cursor":"{{batch["cursor"]}}"}""")).Text);
        Assert.Equal("""{"ready":11,"delayed":0,"deadLetters":0}""", (await two.GetAsync("queues/q/status")).Text);
    }
}
