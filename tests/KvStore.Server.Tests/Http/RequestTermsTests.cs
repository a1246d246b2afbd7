namespace KvStore.Server.Tests.Http;

/// <summary>Uses a real node's errors, so that a reworded message cannot escape its translation.</summary>
public sealed class RequestTermsTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly HttpClient Plain = new(new SocketsHttpHandler { UseProxy = false });

    private readonly ApiClient _api = new(Plain, node.Endpoint);

    [Theory]
    [InlineData("{}", "the transaction must")]
    [InlineData("""{"if":[{"key":"a","op":"ne","exists":true}]}""", "$.if[0]: op: exists can be used only with eq")]
    [InlineData("""{"else":[{"put":{"key":"a","value":"","ttlMs":99000000000000}}]}""", "$.else[0]: ttlMs is")]
    [InlineData("""{"then":[{"put":{"key":"a","value":"","lease":"1","ttlMs":1}}]}""", "$.then[0]: lease: ")]
    [InlineData("""{"then":[{"update":{"key":"a","increment":1,"initialTtlMs":99000000000000}}]}""",
        "$.then[0]: initialTtlMs is")]
    [InlineData("""{"then":[{"update":{"key":"a","numberedPut":{"prefix":"","value":""}}}]}""",
        "$.then[0]: numberedPut: ")]
    [InlineData("""{"then":[{"get":{"start":"operations[0].b","end":"a"}}]}""",
        "$.then[0]: end: 'a' must be greater than the key 'operations[0].b'")]
    public async Task An_invalid_transaction_is_reported_in_the_terms_of_its_JSON(string body, string start) =>
        Assert.StartsWith(start, (await _api.PostAsync("transactions", body)).Expect(400)["detail"],
            StringComparison.Ordinal);
}
