using System.Collections.Concurrent;
using System.Threading.Channels;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.Watching;

public sealed class WatchFailoverTests
{
    /// <summary>Each node leads in turn, because the client ranks the replicas in a random order.</summary>
    [Fact]
    public async Task A_watch_does_not_return_to_the_node_that_has_just_failed()
    {
        await using var cluster = await FakeCluster.StartAsync();
        var asked = new ConcurrentQueue<string>();
        await using var client = new KvClient([.. cluster.Addresses.Values], new() { Timeout = Patiently.Limit },
            address => new InterceptedChannel(address, new RefusedWatches(address, asked)));
        foreach (var leader in cluster.Addresses.Keys)
        {
            cluster.State.Lead(1, leader);
            await client.Cluster.MapAsync();
            asked.Clear();

            await Assert.ThrowsAsync<KvInvalidArgumentException>(
                async () => await client.WatchAsync(KvRange.Prefix("a")).FirstAsync());

            Assert.Equal(2, asked.Distinct().Count());
        }
    }

    /// <summary>The second endpoint establishes the watch, so the count of attempts starts again there.</summary>
    [Fact]
    public async Task A_relayed_watch_does_not_return_to_the_endpoint_that_has_just_failed()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var (asked, node) = (new ConcurrentQueue<string>(), cluster.Addresses[1]);
        string[] endpoints = ["127.0.0.1:1", "127.0.0.1:2"];
        await using var client = new KvClient(endpoints, new() { Timeout = Patiently.Limit },
            address => new InterceptedChannel($"http://{node}", new RefusedWatches(address, asked, accepted: 2)));
        // Otherwise a slow first response would mark an endpoint as failing, and these channels never clear that mark.
        foreach (var endpoint in endpoints) client.Dispatcher.Connections.To(endpoint).Reachability.MarkAnswered();
        await client.Cluster.MapAsync();
        client.Dispatcher.Connections.To(node).Reachability.ExpectResponse();
        client.Dispatcher.Connections.To(node).Reachability.TryMarkStalled();

        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            async () => await client.WatchAsync(KvRange.Prefix("a")).FirstAsync());

        Assert.Equal([.. endpoints, endpoints[0]], asked.Select(address => new Uri(address).Authority));
    }

    /// <summary>A node counts as stalled until its next response, so the other replicas may have recovered.</summary>
    [Fact]
    public async Task A_watch_is_not_relayed_by_the_node_that_has_just_failed()
    {
        await using var cluster = await FakeCluster.StartAsync();
        var asked = new ConcurrentQueue<string>();
        await using var client = new KvClient([.. cluster.Addresses.Values], new() { Timeout = Patiently.Limit },
            address => new InterceptedChannel(address, new RefusedWatches(address, asked)));
        var nodes = cluster.Addresses.ToDictionary(
            node => node.Key, node => client.Dispatcher.Connections.To(node.Value).Reachability);
        foreach (var node in nodes.Values) node.MarkAnswered();

        cluster.State.Lead(1, 1);
        await client.Cluster.MapAsync();
        foreach (var follower in new[] { nodes[2], nodes[3] })
        {
            follower.ExpectResponse();
            follower.TryMarkStalled();
        }

        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            async () => await client.WatchAsync(KvRange.Prefix("a")).FirstAsync());

        Assert.Equal([true, false], asked.Select(address => new Uri(address).Authority == cluster.Addresses[1]));
    }

    /// <summary>Fails the first stream with a transient error, and the second one with a permanent error.</summary>
    /// <param name="accepted">The number of a stream that is not refused.</param>
    private sealed class RefusedWatches(string address, ConcurrentQueue<string> asked, int accepted = 0) : Interceptor
    {
        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            asked.Enqueue(address);
            if (asked.Count == accepted && new EndedWatch() is var stream)
                return new((IClientStreamWriter<TRequest>)(object)stream, (IAsyncStreamReader<TResponse>)(object)stream,
                    Task.FromResult(Metadata.Empty), () => default, () => [], () => { });
            throw new RpcException(new(asked.Count == 1 ? StatusCode.Unavailable : StatusCode.InvalidArgument, ""));
        }
    }

    /// <summary>Establishes a watch, and ends it with a transient error.</summary>
    private sealed class EndedWatch : IClientStreamWriter<WatchRequest>, IAsyncStreamReader<WatchResponse>
    {
        private readonly Channel<WatchResponse> _responses = Channel.CreateUnbounded<WatchResponse>();

        public WriteOptions? WriteOptions { get; set; }

        public WatchResponse Current { get; private set; } = new();

        public async Task WriteAsync(WatchRequest message)
        {
            if (message.Create is not { WatchId: var id }) return;
            WatchUpdate[] updates =
                [new() { WatchId = id, Header = new(), Created = new() }, new() { WatchId = id, Ended = new() }];
            await _responses.Writer.WriteAsync(new() { Updates = { updates } });
        }

        public Task CompleteAsync() => Task.CompletedTask;

        public async Task<bool> MoveNext(CancellationToken cancellationToken) =>
            (Current = await _responses.Reader.ReadAsync(cancellationToken)) is not null;
    }
}
