using Grpc.Core;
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
}
