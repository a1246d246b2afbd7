using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal;
using KvStore.Client.Tests.Watching;

namespace KvStore.Client.Tests;

/// <summary>Tests which address gets the next attempt of a call that any node can answer.</summary>
public sealed class AddressRotationTests
{
    private static readonly string[] Addresses = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"];

    [Fact]
    public async Task Working_addresses_take_equal_turns_beside_failing_ones()
    {
        await using var client = new KvClient(Addresses, new KvClientOptions(), _ => new ModelCluster());
        foreach (var address in Addresses[..2])
        {
            var reachability = client.Dispatcher.Connections.To(address).Reachability;
            reachability.MarkFailing();
            reachability.TryBeginProbe();
        }

        var chosen = Addresses.Select(_ => client.Dispatcher.Topology.Candidates()[0]).Order(StringComparer.Ordinal);

        Assert.Equal([Addresses[2], Addresses[2], Addresses[3], Addresses[3]], chosen);
    }

    [Fact]
    public async Task Later_calls_avoid_the_addresses_that_have_just_been_unavailable()
    {
        await using var client = new KvClient(Addresses, new KvClientOptions(), _ => new ModelCluster());
        var calls = new RetryingCalls(client);
        await client.Cluster.MapAsync();
        var (all, failed) = (client.Dispatcher.Topology.Candidates(), new HashSet<string>());

        await calls.CallAsync("call", "call", group: 0, Patiently.Limit, (invoker, _) => failed.Count == all.Length - 1
            ? Task.FromResult(0) : throw Refuse(invoker), CancellationToken.None);

        Assert.All(all, _ => Assert.Equal(all.Except(failed).Single(), calls.AddressFor(group: 0, 0)));

        RpcException Refuse(CallInvoker invoker)
        {
            Assert.True(failed.Add(all.Single(address => calls.InvokerTo(address) == invoker)));
            return new(new Status(StatusCode.Unavailable, "no leader"));
        }
    }

    [Fact]
    public async Task Refreshes_also_ask_an_avoided_node_because_only_replicas_know_their_leader()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 4);
        var calls = new ConcurrentQueue<(string, string)>();
        await using var client = await ConnectAsync(cluster, calls, new());
        client.Dispatcher.Connections.To(cluster.Addresses[4]).Reachability.Avoid();

        foreach (var _ in cluster.Nodes) await client.Dispatcher.Topology.RefreshAsync();

        Assert.Contains((cluster.Addresses[4], "GetMap"), calls);
    }

    [Fact]
    public async Task A_unary_attempt_that_times_out_checks_whether_its_node_is_frozen()
    {
        await using var cluster = await FakeCluster.StartAsync();
        var (calls, clock, attempt) = (new ConcurrentQueue<(string, string)>(), new ClientClock(), Patiently.Limit);
        await using var client = await ConnectAsync(cluster, calls, new()
        {
            Transport = KvTransport.Unary, TimeProvider = clock, AttemptTimeout = attempt, Timeout = 20 * attempt,
        });
        cluster.Node(1).Next(Fate.Silence);
        var read = client.GetAsync("a").AsTask();
        Assert.True(await cluster.Node(1).Silenced.WaitAsync(Patiently.Limit));

        clock.Advance(4 * attempt);

        await Patiently.UntilAsync(() => calls.Contains((cluster.Addresses[1], "Probe")), "the node is probed");
        Assert.Null(await read);
    }

    [Theory]
    [InlineData("OpenSession")]
    [InlineData("Scan")]
    public async Task Later_calls_avoid_the_node_that_was_unavailable_for(string method)
    {
        await using var cluster = await FakeCluster.StartAsync();
        await using var client = await ConnectAsync(cluster, new(), new() { Timeout = Patiently.Limit }, method);

        if (method == "Scan") await client.CountAsync(KvRange.Prefix("a"));
        else await client.PutAsync("a", "1");

        Assert.All(cluster.Nodes, _ => Assert.Equal(cluster.Addresses[1], client.Dispatcher.Topology.Candidates()[^1]));
    }

    private static async Task<KvClient> ConnectAsync(FakeCluster cluster, ConcurrentQueue<(string, string)> calls,
        KvClientOptions options, string? refusedOnce = null)
    {
        var client = new KvClient([cluster.Addresses[1]], options,
            url => new InterceptedChannel(url, new Recorder(new Uri(url).Authority, calls, refusedOnce)));
        // Otherwise a slow first response would mark a node as failing, and these channels never clear that mark.
        foreach (var node in cluster.Addresses.Values)
            client.Dispatcher.Connections.To(node).Reachability.MarkAnswered();
        await client.Cluster.MapAsync();
        return client;
    }

    private sealed class Recorder(string address, ConcurrentQueue<(string, string)> calls, string? refusedOnce)
        : Interceptor
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            var isRefused = context.Method.Name == refusedOnce && !calls.Contains((address, refusedOnce));
            calls.Enqueue((address, context.Method.Name));
            return !isRefused ? continuation(request, context)
                : new(Task.FromException<TResponse>(new RpcException(new(StatusCode.Unavailable, "no leader"))),
                    Task.FromResult(Metadata.Empty), () => default, () => [], () => { });
        }
    }
}
