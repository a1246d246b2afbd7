using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Core.Interceptors;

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

    /// <summary>Fails the first stream with a transient error, and the second one with a permanent error.</summary>
    private sealed class RefusedWatches(string address, ConcurrentQueue<string> asked) : Interceptor
    {
        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            asked.Enqueue(address);
            throw new RpcException(new(asked.Count == 1 ? StatusCode.Unavailable : StatusCode.InvalidArgument, ""));
        }
    }
}
