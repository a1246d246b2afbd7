using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Transactions across ranges and reservations, through the gRPC API without the SDK.</summary>
public sealed class AcrossRangesTests(AcrossRangesTests.PatientNode fixture)
    : IClassFixture<AcrossRangesTests.PatientNode>, IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(fixture.Node.Endpoint);

    private Kv.KvClient Client => new(_channel);

    public void Dispose() => _channel.Dispose();

    [Fact]
    public async Task A_unary_transaction_writes_keys_of_all_ranges()
    {
        var keys = KeysOfAllRanges("unary");
        var response = await Client.TransactionAsync(PutAll("1", keys));
        var reads = await Task.WhenAll(keys.Select(GetAsync));

        Assert.True(reads.DistinctBy(read => read.Header.RangeId).Count() > 1);
        Assert.All(reads, read => Assert.Equal("1", read.Kv.Value.ToStringUtf8()));
        Assert.Equal(reads[0].Kv.ModRevision, response.Revision);
    }

    [Fact]
    public async Task Each_transaction_in_a_batch_of_a_session_has_its_own_outcome()
    {
        var (first, second) = (KeysOfAllRanges("first"), KeysOfAllRanges("second"));
        var invalid = PutAll("1", second);
        invalid.Success.Add(invalid.Success[^1]);
        var place = (await GetAsync(first[0])).Header;
        var batch = new Batch
        {
            Route = new Route { RangeId = place.RangeId, Epoch = place.Epoch },
            Operations =
            {
                new Operation { Id = 1, Increment = new() { Key = Bytes(first[0] + "-count"), Delta = 1 } },
                new Operation { Id = 2, Transaction = PutAll("1", first) },
                new Operation { Id = 3, Transaction = invalid },
                new Operation { Id = 4, Increment = new() { Key = Bytes(first[0] + "-count"), Delta = 1 } },
            },
        };
        var results = await RunAsync(batch);

        Assert.Equal([null, null, ErrorCode.InvalidArgument, null], results.Select(result => result.Error?.Code));
        Assert.Equal((1, 2), (results[0].Increment.Value, results[3].Increment.Value));
        Assert.NotNull((await GetAsync(first[^1])).Kv);
        Assert.Null((await GetAsync(second[^1])).Kv);
    }

    [Fact]
    public async Task A_transaction_takes_over_its_reservation()
    {
        var keys = KeysOfAllRanges("reserved");
        var reserved = await Client.ReserveKeysAsync(
            new ReserveKeysRequest { Intervals = { keys.Select(key => new KeyInterval { Key = Bytes(key) }) } });
        Assert.InRange(reserved.TimeToLiveMs, 1U, 1000U);
        var commit = PutAll("1", keys);
        commit.Reservation = reserved.Reservation;
        Assert.True((await Client.TransactionAsync(commit)).Succeeded);

        commit.Reservation = Bytes("not a token that the server has issued");
        Assert.True((await Client.TransactionAsync(commit)).Succeeded);
        Assert.Equal(2UL, (await GetAsync(keys[^1])).Kv.Version);
    }

    [Fact]
    public async Task An_invalid_reservation_is_refused_with_its_cause()
    {
        (ReserveKeysRequest Request, StatusCode Status, string Cause)[] cases =
        [
            (new(), StatusCode.InvalidArgument, "intervals"),
            (new() { Intervals = { new KeyInterval() } }, StatusCode.InvalidArgument, "key is empty"),
            (new() { Intervals = { new KeyInterval { Key = Bytes("success["), End = Bytes("a") } } },
                StatusCode.InvalidArgument, "intervals[0].end: 'a' must be greater than the key 'success['"),
            (new() { Keyspace = "missing", Intervals = { new KeyInterval { Key = Bytes("a") } } },
                StatusCode.NotFound, "missing"),
        ];
        foreach (var (request, status, cause) in cases)
        {
            var error = await Assert.ThrowsAsync<RpcException>(() => Client.ReserveKeysAsync(request).ResponseAsync);
            Assert.Equal(status, error.StatusCode);
            Assert.Contains(cause, error.Status.Detail, StringComparison.Ordinal);
        }
    }

    private async Task<List<OperationResult>> RunAsync(Batch batch)
    {
        using var session = Client.Session();
        await session.RequestStream.WriteAsync(new SessionRequest { Batches = { batch } });
        await session.RequestStream.CompleteAsync();
        var responses = await session.ResponseStream.ReadAllAsync().ToListAsync();
        return [.. responses.SelectMany(response => response.Results).OrderBy(result => result.Id)];
    }

    private Task<GetResponse> GetAsync(string key) =>
        Client.GetAsync(new GetRequest { Key = Bytes(key) }).ResponseAsync;

    private static string[] KeysOfAllRanges(string name) => [.. "0Aahpz".Select(first => $"{first}/{name}")];

    private static TransactionRequest PutAll(string value, string[] keys) => new()
    {
        AcrossRanges = true,
        Success =
        {
            keys.Select(key => new TransactionOperation { Put = new() { Key = Bytes(key), Value = Bytes(value) } }),
        },
    };

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>
    /// A read waits two election timeouts for the key locks of a commit, and nothing retries it here. The usual 240 ms
    /// of a test node can pass on a busy machine.
    /// </summary>
    public sealed class PatientNode : IAsyncLifetime
    {
        public SingleNode Node { get; } = new();

        public Task InitializeAsync()
        {
            Node.Options = Node.Options with { ElectionTimeoutMaxMilliseconds = 5000 };
            return Node.InitializeAsync();
        }

        public Task DisposeAsync() => Node.DisposeAsync();
    }
}
