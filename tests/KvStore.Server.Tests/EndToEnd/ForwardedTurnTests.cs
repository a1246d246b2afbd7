using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Calls Kv.TakeTurn at each node of a cluster. Only one of the nodes leads the key's group.</summary>
public sealed class ForwardedTurnTests
{
    [Fact]
    public async Task Every_node_reaches_the_leaders_queue_and_refuses_invalid_requests()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 1);
        var key = ByteString.CopyFromUtf8("hot");
        List<ulong> turns = [];
        foreach (var endpoint in nodes.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            var kv = new Kv.KvClient(channel);
            await using (var client = new Client.KvClient([endpoint], new() { Timeout = Patiently.Limit }))
                await client.PutAsync("hot", "0");
            using var call = kv.TakeTurn(new TakeTurnRequest { Key = key });
            turns.Add((await call.ResponseStream.ReadAllAsync().FirstAsync(response => response.Turn != 0)).Turn);

            var commit = new TransactionRequest { Turn = turns[^1] };
            commit.Compares.Add(new Compare { Key = key, Lease = 0 });
            await AssertInvalidAsync("turn: requires across_ranges", kv.TransactionAsync(commit).ResponseAsync);
            commit.AcrossRanges = true;
            Assert.True((await kv.TransactionAsync(commit)).Succeeded);
            Assert.False(await call.ResponseStream.MoveNext());

            using var keyless = kv.TakeTurn(new TakeTurnRequest());
            await AssertInvalidAsync("key", keyless.ResponseStream.MoveNext());
        }
        Assert.Equal([1UL, 2UL], turns);
    }

    private static async Task AssertInvalidAsync(string cause, Task call)
    {
        var error = await Assert.ThrowsAsync<RpcException>(() => call);
        Assert.Equal(StatusCode.InvalidArgument, error.StatusCode);
        Assert.Contains(cause, error.Status.Detail, StringComparison.Ordinal);
    }
}
