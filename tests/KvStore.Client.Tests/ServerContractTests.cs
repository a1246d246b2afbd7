using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests;

/// <summary>The fake server and the real one give the same answers where the SDK's retries depend on them.</summary>
public sealed class ServerContractTests
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("a");

    [Fact]
    public async Task The_fake_server_keeps_the_contract()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await CheckAsync($"http://{cluster.Addresses[1]}");
    }

    [Fact]
    public async Task The_real_server_keeps_the_contract()
    {
        var node = new SingleNode();
        try
        {
            await node.InitializeAsync();
            await CheckAsync(node.Endpoint);
        }
        finally
        {
            await node.DisposeAsync();
        }
    }

    private static async Task CheckAsync(string endpoint)
    {
        using var channel = GrpcChannel.ForAddress(endpoint);
        var kv = new Kv.KvClient(channel);
        var map = await new Cluster.ClusterClient(channel).GetMapAsync(new GetMapRequest());
        var range = map.Ranges.Single(each => each.Keyspace == "default" && each.Start.IsEmpty);
        var route = new Route { RangeId = range.RangeId, Epoch = range.Epoch };
        var session = await kv.OpenSessionAsync(new OpenSessionRequest { Route = route });
        var id = new WriteId
        {
            SessionGroup = session.SessionGroup, SessionIndex = session.SessionIndex, Sequence = 1, LowestAwaited = 1,
        };
        var increment = new IncrementRequest { Key = Key, Delta = 1, Route = route, WriteId = id };

        Assert.Equal(1, (await kv.IncrementAsync(increment)).Value);
        Assert.Equal(1, (await kv.IncrementAsync(increment)).Value);
        await kv.PutAsync(new PutRequest { Key = Key, Value = Key, Route = route });
        id.Sequence++;
        Assert.Equal((ErrorCode.FailedPrecondition, false, null), await RefusalAsync());
        id.SessionIndex += 1_000_000;
        Assert.Equal((ErrorCode.SessionExpired, false, null), await RefusalAsync());
        route.Epoch++;
        Assert.Equal((ErrorCode.EpochNotMatch, false, range), await RefusalAsync());

        async Task<(ErrorCode, bool, RangeDescriptor?)> RefusalAsync()
        {
            var refused = await Assert.ThrowsAsync<RpcException>(() => kv.IncrementAsync(increment).ResponseAsync);
            var error = Error.Parser.ParseFrom(refused.Trailers.GetValueBytes("kvstore-error-bin"));
            return (error.Code, error.OutcomeUnknown, error.Range);
        }
    }
}
