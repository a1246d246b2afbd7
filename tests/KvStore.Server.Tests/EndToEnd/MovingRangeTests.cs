using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Clients of a real node while its ranges are split and moved.</summary>
public sealed class MovingRangeTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);

    public void Dispose() => _channel.Dispose();

    [Fact]
    public async Task Every_increment_counts_once_while_its_range_is_split_and_moved()
    {
        await using var client = await node.ConnectAsync();
        var moves = MoveAsync();
        var counts = await Task.WhenAll(CountAsync("a/count"), CountAsync("d/count"));
        await moves;

        Assert.All(counts, count => Assert.True(count > 0));

        async Task MoveAsync()
        {
            var parts = await client.Cluster.SplitRangeAsync("c/");
            for (var i = 0; i < 4; i++) await client.Cluster.MoveRangeAsync(parts[1].Id, parts[i % 2].Group);
        }

        async Task<long> CountAsync(string key)
        {
            var count = 0L;
            do Assert.Equal(++count, (await client.IncrementAsync(key, 1)).Value);
            while (!moves.IsCompleted);
            return count;
        }
    }

    [Fact]
    public async Task A_retired_route_gets_the_range_of_its_key_and_a_call_without_a_route_follows()
    {
        await using var client = await node.ConnectAsync();
        var (kv, key) = (new Kv.KvClient(_channel), ByteString.CopyFromUtf8("y/1"));
        var before = (await kv.PutAsync(new PutRequest { Key = key, Value = key })).Header;
        var parts = await client.Cluster.SplitRangeAsync("w/", new KvSplitOptions { MoveLower = true });

        var route = new Route { RangeId = before.RangeId, Epoch = before.Epoch };
        var refused = await Assert.ThrowsAsync<RpcException>(
            () => kv.GetAsync(new GetRequest { Key = key, Route = route }).ResponseAsync);
        var error = Error.Parser.ParseFrom(refused.Trailers.GetValueBytes("kvstore-error-bin"));
        Assert.Equal((ErrorCode.EpochNotMatch, parts[1].Id, "default"),
            (error.Code, error.Range.RangeId, error.Range.Keyspace));
        Assert.Equal(key, (await kv.GetAsync(new GetRequest { Key = key })).Kv.Value);
    }

    [Fact]
    public async Task A_repeated_request_returns_the_outcome_of_its_hand_off()
    {
        var ranges = new Protocol.V1.Ranges.RangesClient(_channel);
        var request = new SplitRangeRequest { Key = ByteString.CopyFromUtf8("j/"), RangeId = 2, RequestId = 7 };
        HandOffResponse response;
        do response = await ranges.SplitAsync(request);
        while (!response.Done);

        Assert.Equal(2, response.Ranges.Count);
        Assert.Equal(response, await ranges.SplitAsync(request));
    }
}
