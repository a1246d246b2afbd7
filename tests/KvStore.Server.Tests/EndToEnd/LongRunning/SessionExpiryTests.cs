using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>
/// Client sessions expire on a real node, and every SDK release can recover from the errors that the node returns.
/// </summary>
public sealed class SessionExpiryTests : IAsyncLifetime
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("a");
    private readonly SingleNode _node = new();

    public Task InitializeAsync()
    {
        _node.Options = _node.Options with
        {
            SessionTimeToLiveSeconds = 1, UncheckedSetting = nameof(_node.Options.SessionTimeToLiveSeconds),
        };
        return _node.InitializeAsync();
    }

    public Task DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task The_first_write_after_each_expiry_is_applied_once(KvTransport transport)
    {
        await using var client = await _node.ConnectAsync(transport: transport);
        using var channel = GrpcChannel.ForAddress(_node.Endpoint);
        Assert.Equal(1, (await client.IncrementAsync("a")).Value);
        for (var expected = 2; expected <= 3; expected++)
        {
            await Patiently.UntilAsync(async () =>
            {
                // A write without a session advances the group's time and renews nothing.
                await new Kv.KvClient(channel).PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("b") });
                var status = await new Cluster.ClusterClient(channel).StatusAsync(new StatusRequest());
                return status.Replicas.All(replica => replica.Sessions == 0);
            }, "the session has expired");
            Assert.Equal(expected, (await client.IncrementAsync("a")).Value);
        }
    }

    [Fact]
    public async Task Errors_of_routed_requests_have_what_released_SDKs_need()
    {
        using var channel = GrpcChannel.ForAddress(_node.Endpoint);
        var kv = new Kv.KvClient(channel);
        var header = (await kv.PutAsync(new PutRequest { Key = Key })).Header;
        var route = new Route { RangeId = header.RangeId, Epoch = header.Epoch };
        var id = new WriteId { SessionGroup = 1, SessionIndex = 999_999, Sequence = 1, LowestAwaited = 1 };
        using var session = kv.Session();

        foreach (var error in (Error[])[await UnaryAsync(), await StreamedAsync()])
            Assert.Equal((ErrorCode.SessionExpired, false), (error.Code, error.OutcomeUnknown));
        route.Epoch++;
        foreach (var error in (Error[])[await UnaryAsync(), await StreamedAsync()])
            Assert.Equal((ErrorCode.EpochNotMatch, "default"), (error.Code, error.Range.Keyspace));

        async Task<Error> UnaryAsync()
        {
            var put = new PutRequest { Key = Key, Route = route, WriteId = id };
            var refused = await Assert.ThrowsAsync<RpcException>(() => kv.PutAsync(put).ResponseAsync);
            return Error.Parser.ParseFrom(refused.Trailers.GetValueBytes("kvstore-error-bin"));
        }

        async Task<Error> StreamedAsync()
        {
            var batch = new Batch
            {
                Route = route, SessionGroup = id.SessionGroup, SessionIndex = id.SessionIndex, LowestAwaited = 1,
                Operations = { new Operation { Id = 1, Sequence = 1, Put = new PutRequest { Key = Key } } },
            };
            await session.RequestStream.WriteAsync(new SessionRequest { Batches = { batch } });
            Assert.True(await session.ResponseStream.MoveNext());
            return session.ResponseStream.Current.Results[0].Error;
        }
    }
}
