namespace KvStore.Server.Tests.Http;

/// <summary>Several writes of one key in a request, and the deletion of all keys.</summary>
public sealed class WriteListTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    [Fact]
    public async Task Writes_apply_in_order_with_separate_results_through_any_node()
    {
        const string body = """
            {"writes":[{"put":{"value":"1"}},{"update":{"increment":"5","max":"3"}},{"update":{"increment":"2"}},
            {"delete":{}},{"put":{"value":"last","ttlMs":600000}}]}
            """;
        var (one, two) = await cluster.CreateKeyspaceAsync("lists");
        foreach (var node in new[] { one, two })
        {
            var results = (await node.SendAsync("PATCH", "keys/a", body)).Expect(200).Json["results"]!.AsArray();

            Assert.Equal("OUT_OF_BOUNDS", (string?)results[1]!["error"]!["reason"]);
            Assert.Equal(("3", 1), ((string?)results[2]!["value"], (int)results[3]!["deleted"]!));
            var entry = (await cluster.Sdk.Keyspace("lists").GetAsync("a"))!.Value;
            Assert.Equal(("last", $"{entry.ModRevision}"), (entry.ValueText, (string?)results[4]!["revision"]));
            Assert.NotNull(entry.TimeToLive);
        }
    }

    [Fact]
    public async Task Only_an_explicit_all_deletes_all_keys()
    {
        var (node, _) = await cluster.CreateKeyspaceAsync("everything");
        await cluster.Sdk.Keyspace("everything").PutAsync("a", "1");
        string[] slips =
            ["""{"prefix":""}""", """{"start":"","endBase64":""}""", """{"end":""}""", """{"all":false}"""];

        foreach (var keys in slips) (await DeleteAsync(keys)).Expect(400);

        Assert.Equal(1, (int)(await DeleteAsync("""{"all":true}""")).Expect(200).Json["results"]![0]!["deleted"]!);

        Task<ApiResponse> DeleteAsync(string keys) =>
            node.PostAsync("transactions", $$"""{"then":[{"delete":{{keys}} }]}""");
    }
}
