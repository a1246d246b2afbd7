using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using KvStore.Server;
using Microsoft.Extensions.Logging.Abstractions;
using Health = Grpc.Health.V1.Health;
using HealthCheckRequest = Grpc.Health.V1.HealthCheckRequest;
using Reflection = Grpc.Reflection.V1;

namespace KvStore.Grpc.Tests.Server;

/// <summary>
/// Streams stay open until the caller closes them or the node stops, even if they are idle or share a connection.
/// </summary>
public sealed class StreamTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const int StreamsOfAConnection = 1024;
    private static readonly SessionRequest Ask = new()
    {
        // No node serves this route, so the batch is answered at once with an error.
        Batches =
        {
            new Batch
            {
                Route = new Route { RangeId = ulong.MaxValue },
                Operations = { new Operation { Id = 7, Get = new GetRequest { Key = ByteString.CopyFromUtf8("a") } } },
            },
        },
    };

    [Fact]
    public async Task A_connection_carries_1024_sessions_at_once()
    {
        // The channel has only one connection, so a stream beyond its limit would wait forever.
        using var channel =
            GrpcChannel.ForAddress(node.Endpoint,
                new GrpcChannelOptions
                {
                    HttpHandler = new SocketsHttpHandler { EnableMultipleHttp2Connections = false },
                    DisposeHttpClient = true,
                });
        var client = new Kv.KvClient(channel);
        var sessions = Enumerable.Range(0, StreamsOfAConnection).Select(_ => client.Session()).ToList();
        foreach (var session in sessions) await AnsweredAsync(session);
        sessions.ForEach(session => session.Dispose());
    }

    [Fact]
    public async Task An_idle_session_outlives_the_guard_against_slow_uploads()
    {
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        using var session = new Kv.KvClient(channel).Session();
        await AnsweredAsync(session);

        // Let the session stay idle until the server has cancelled a later unary call whose message never arrives. The
        // session must still work afterwards.
        using var client = new RawClient(node.Endpoint);
        var stalled = new StalledContent();
        await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            var ended = await client.SendAsync(stalled, "Put").Soon();
            if (ended.GrpcStatus != "0") throw new HttpRequestException(ended.GrpcMessage);
        });

        await AnsweredAsync(session);
    }

    [Fact]
    public async Task A_node_that_stops_waits_for_none_of_its_streams()
    {
        var stopping = new SingleNode();
        // With an infinite drain timeout, stopping the server hangs if any stream stays open.
        await using var server = new KvStoreServer(stopping.Options, NullLoggerFactory.Instance)
        {
            ClientDrainTimeout = Timeout.InfiniteTimeSpan,
        };
        await server.StartAsync(CancellationToken.None);
        await Patiently.UntilAsync(() => server.NotReadyReason is null, "the node is ready");
        using var channel = GrpcChannel.ForAddress(stopping.Endpoint);

        using var session = new Kv.KvClient(channel).Session();
        await AnsweredAsync(session);
        using var watch = new Watch.WatchClient(channel).Watch();
        await watch.RequestStream.WriteAsync(
            new WatchRequest { Create = new WatchCreate { WatchId = 1, Key = ByteString.CopyFromUtf8("a") } });
        await Expect.NextAsync(watch.ResponseStream);
        using var kept = new Lease.LeaseClient(channel).KeepAlive();
        await kept.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = 1, Leases = { 1 } });
        await Expect.NextAsync(kept.ResponseStream);
        using var observed = new Election.ElectionClient(channel).Observe(new LeaderRequest { Name = "e" });
        await Expect.NextAsync(observed.ResponseStream);
        using var health = new Health.HealthClient(channel).Watch(new HealthCheckRequest());
        await Expect.NextAsync(health.ResponseStream);
        using var described = new Reflection.ServerReflection.ServerReflectionClient(channel).ServerReflectionInfo();
        await described.RequestStream.WriteAsync(new Reflection.ServerReflectionRequest { ListServices = "" });
        await Expect.NextAsync(described.ResponseStream);

        var stop = server.StopAsync(CancellationToken.None);

        // If the last stream closes just after Kestrel has begun to stop, Kestrel does not notice until the client
        // acts. The client closes its connection once it has read the end of every stream.
        await Task.WhenAll(FailsAsync(session.ResponseStream), FailsAsync(watch.ResponseStream),
            FailsAsync(kept.ResponseStream), FailsAsync(observed.ResponseStream),
            FailsAsync(described.ResponseStream), ReadToEndAsync(health.ResponseStream)).Soon();
        await stop.Soon();
        await stopping.DisposeAsync();
    }

    /// <summary>The status varies, because Kestrel can close the connection before it has sent the trailers.</summary>
    private static Task<RpcException> FailsAsync<T>(IAsyncStreamReader<T> responses) =>
        Assert.ThrowsAsync<RpcException>(() => ReadToEndAsync(responses));

    private static async Task ReadToEndAsync<T>(IAsyncStreamReader<T> responses) =>
        await responses.ReadAllAsync().CountAsync();

    private static async Task AnsweredAsync(AsyncDuplexStreamingCall<SessionRequest, SessionResponse> session)
    {
        await session.RequestStream.WriteAsync(Ask).Soon();
        Assert.Equal(7u, Assert.Single((await Expect.NextAsync(session.ResponseStream)).Results).Id);
    }

    /// <summary>Sends the start of a message, and then stalls.</summary>
    private sealed class StalledContent : HttpContent
    {
        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            await stream.WriteAsync(RawClient.Header(0, 100));
            await stream.FlushAsync();
            await new TaskCompletionSource().Task;
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
