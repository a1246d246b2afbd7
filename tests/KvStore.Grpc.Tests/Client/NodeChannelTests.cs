using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Grpc.Tests.Client;

/// <summary>Tests the channel that connects the SDK to a node, and nodes to each other.</summary>
public sealed class NodeChannelTests
{
    private static readonly GetRequest Get = new() { Key = ByteString.CopyFromUtf8("a") };

    [Fact]
    public async Task A_node_that_came_back_is_used_by_the_next_call()
    {
        var node = new SingleNode();
        using var channel = NodeChannel.Open(node.Endpoint);
        var client = new Kv.KvClient(channel);
        // Fail several calls first. If the channel had a reconnect backoff, each failure would double it, and the call
        // after the node's start would be delayed.
        for (var i = 0; i < 6;
             i++)
            await Expect.StatusAsync(StatusCode.Unavailable, () => client.GetAsync(Get).ResponseAsync);
        await node.InitializeAsync();
        await client.GetAsync(Get).ResponseAsync.Soon();
        await node.StopAsync();
        // The standard client reports a closing connection with either status code.
        var gone = await Assert.ThrowsAsync<RpcException>(() => client.GetAsync(Get).ResponseAsync.Soon());
        Assert.True(gone.StatusCode is StatusCode.Unavailable or StatusCode.Internal, gone.Status.ToString());
        await node.InitializeAsync();
        await client.GetAsync(Get).ResponseAsync.Soon();
        await node.DisposeAsync();
    }

    [Fact]
    public async Task A_request_omits_the_user_agent_and_the_accepted_encodings()
    {
        var node = new SingleNode();
        await node.InitializeAsync();
        var observer = new HeaderObserver();
        using var channel = NodeChannel.Open(node.Endpoint, clusterId: () => "00", observer: observer);

        await Expect.StatusAsync(StatusCode.FailedPrecondition,
            () => new Kv.KvClient(channel).GetAsync(Get, new Metadata { { "baggage", "a=b" } }).ResponseAsync);

        Assert.Equal(["baggage", CallHeaders.ClusterId, "te"], observer.Names.Order(StringComparer.Ordinal));
        await node.DisposeAsync();
    }

    [Fact]
    public async Task Every_hundred_waiting_calls_take_another_connection_and_later_ones_the_first_with_room()
    {
        var connections = new List<Held>();
        using var http = Spread(connections);
        var calls =
            Enumerable.Range(0, (2 * NodeConnectionPool.CallsPerConnection) + 1).Select(_ => SendAsync(http)).ToList();
        Assert.Equal([NodeConnectionPool.CallsPerConnection, NodeConnectionPool.CallsPerConnection, 1],
            connections.Select(connection => connection.Calls.Count));

        connections[0].Calls[0].SetResult(new HttpResponseMessage());
        await calls[0].Soon();
        calls.Add(SendAsync(http));
        Assert.Equal(NodeConnectionPool.CallsPerConnection + 1, connections[0].Calls.Count);

        connections[0].Calls[1].SetException(new HttpRequestException("gone"));
        await Assert.ThrowsAsync<HttpRequestException>(() => calls[1].Soon());
        calls.Add(SendAsync(http));
        Assert.Equal(NodeConnectionPool.CallsPerConnection + 2, connections[0].Calls.Count);
    }

    [Fact]
    public void When_there_may_be_no_more_connections_calls_share_those_that_are_there()
    {
        var connections = new List<Held>();
        using var http = Spread(connections);
        for (var i = 0; i < NodeConnectionPool.ConnectionsMax * (NodeConnectionPool.CallsPerConnection + 1);
             i++)
            _ = SendAsync(http);
        Assert.Equal(Enumerable.Repeat(NodeConnectionPool.CallsPerConnection + 1, NodeConnectionPool.ConnectionsMax),
            connections.Select(connection => connection.Calls.Count));
    }

    private static HttpMessageInvoker Spread(List<Held> connections) => new(new NodeConnectionPool(() =>
    {
        connections.Add(new Held());
        return connections[^1];
    }));

    private static Task<HttpResponseMessage> SendAsync(HttpMessageInvoker http) =>
        http.SendAsync(new HttpRequestMessage(), CancellationToken.None);

    /// <summary>Records the header names of the last request that was answered.</summary>
    private sealed class HeaderObserver : IConnectionObserver
    {
        public string[] Names { get; private set; } = [];

        public TimeSpan? DialLimit(HttpRequestMessage request) => null;

        public TimeSpan? FirstReplyLimit(HttpRequestMessage request) => null;

        public void Answered(HttpResponseMessage response) =>
            Names = [.. response.RequestMessage!.Headers.Select(header => header.Key.ToLowerInvariant())];

        public void Failed(HttpRequestException failure) => Assert.Fail(failure.Message);
    }

    /// <summary>
    /// An HTTP handler that leaves each request pending until the test completes its entry in <c>Calls</c>.
    /// </summary>
    private sealed class Held : HttpMessageHandler
    {
        public List<TaskCompletionSource<HttpResponseMessage>> Calls { get; } = [];

        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
            CancellationToken cancellationToken)
        {
            Calls.Add(new TaskCompletionSource<HttpResponseMessage>());
            return Calls[^1].Task;
        }
    }
}
