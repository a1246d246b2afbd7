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
    public async Task A_retry_avoids_the_address_that_has_just_failed()
    {
        await using var client = new KvClient(Addresses, new KvClientOptions(), _ => new ModelCluster());
        var calls = new RetryingCalls(client);

        Assert.DoesNotContain(Addresses[0], Addresses.Select(_ => calls.AddressFor(group: 0, 1, failed: Addresses[0])));
    }
}
