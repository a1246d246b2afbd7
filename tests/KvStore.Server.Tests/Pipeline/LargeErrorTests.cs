using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client.Indexes;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;
using KvStore.Server.Tests.Http;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>Provokes the largest errors on each node, with a client that accepts 4 KiB of headers like nginx.</summary>
public sealed class LargeErrorTests
{
    /// <summary>An entry also has a byte for the type, a terminator, and the record's key without the prefix.</summary>
    private const int IndexedBytesMax = StateMachine.Indexes.IndexLimits.EntryBytesMax - 3;

    private static readonly string
        Digest = new('d', 64), Longest = new('a', IndexedBytesMax), LongestInJson = new('\u0001', IndexedBytesMax);

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_largest_errors_arrive_through_the_leader_and_through_its_followers()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Indexes.CreateAsync(new("files/", "digest", new KvIndexField("/digest")) { IsUnique = true });
        foreach (var (number, value) in new[] { Digest, Longest, LongestInJson }.Index())
            await client.PutAsync($"files/{number}", RecordOf(value));

        using var http = new HttpClient(CreateHandler()) { Timeout = Patiently.Limit };
        foreach (var endpoint in nodes.Endpoints)
        {
            await CheckHttpAsync(http, endpoint);
            using var channel =
                GrpcChannel.ForAddress(endpoint, new() { HttpHandler = CreateHandler(), DisposeHttpClient = true });
            await CheckGrpcAsync(new Kv.KvClient(channel));
        }
    }

    private static async Task CheckHttpAsync(HttpClient http, string endpoint)
    {
        var api = new ApiClient(http, endpoint);
        // A large record is forwarded by gRPC instead of in a frame.
        foreach (var padding in new[] { "", new string(' ', 20_000) })
        {
            foreach (var value in new[] { Digest, Longest, LongestInJson })
            {
                var refusal = await api.SendAsync("PUT", "keys/files/9", RecordOf(value) + padding);
                Assert.Equal(value, (string?)refusal.Expect(409, "UNIQUE_VIOLATION").Json["indexValues"]![0]);
            }
        }
        using var request = new StringContent($$"""{"compare": [{"target": "{{new string('é', 99_000)}}"}]}""");
        using var response = await http.PostAsync(new Uri($"{endpoint}/v3/kv/txn"), request);
        Assert.InRange(response.Content.Headers.ContentLength!.Value, 1, 4 * ErrorText.BytesMax);
    }

    private static async Task CheckGrpcAsync(Kv.KvClient kv)
    {
        foreach (var (value, isReported) in new[] { (Digest, true), (Longest, true), (LongestInJson, false) })
        {
            var duplicate = await ErrorOfAsync(kv.PutAsync(
                new() { Key = ByteString.CopyFromUtf8("files/9"), Value = ByteString.CopyFromUtf8(RecordOf(value)) }));
            Assert.Equal((NodeErrorReason.UniqueViolation, "digest"), (duplicate.Reason, duplicate.Index));
            Assert.Equal(isReported ? value : null, (string?)JsonNode.Parse(duplicate.IndexValues ?? "[null]")![0]);
        }

        var apart = "ab".Select(each => new TransactionOperation
        {
            Put = new() { Key = ByteString.CopyFromUtf8($"{each}/".PadRight(4096, each)) },
        });
        var ordered = new WriteInOrderRequest
        {
            Key = apart.First().Put.Key,
            Batch = new() { Operations = { new Operation { Transaction = new() { Success = { apart } } } } },
        };
        Assert.Equal(NodeErrorCode.NotColocated, (await ErrorOfAsync(kv.WriteInOrderAsync(ordered))).Code);
        Assert.Equal(NodeErrorCode.NotFound, (await ErrorOfAsync(
            kv.GetAsync(new() { Keyspace = new('é', 20_000), Key = ByteString.CopyFromUtf8("k") }))).Code);
    }

    private static SocketsHttpHandler CreateHandler() => new() { UseProxy = false, MaxResponseHeadersLength = 4 };

    private static string RecordOf(string digest) => JsonSerializer.Serialize(new { digest });

    private static async Task<NodeError> ErrorOfAsync<T>(AsyncUnaryCall<T> call)
    {
        var failure = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        return Errors.Of(failure) ?? throw new InvalidOperationException("The error has no details.", failure);
    }
}
