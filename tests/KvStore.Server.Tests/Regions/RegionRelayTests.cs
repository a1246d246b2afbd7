using System.Diagnostics;
using KvStore.Client;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Regions;

/// <summary>These tests assert only lower bounds on latency, so a busy machine cannot make them fail.</summary>
public sealed class RegionRelayTests
{
    private static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(40);

    [LinuxFact("a second loopback address")]
    public async Task Nodes_and_clients_in_other_regions_see_the_round_trip()
    {
        await using var nodes = await SomeNodes.StartAsync(2, replicas: 1, options => options with
        {
            Region = options.NodeId == 1 ? "eu" : "us", TestRoundTripMilliseconds = (int)RoundTrip.TotalMilliseconds,
            ClientListenAddress = options.ClientAddress.Replace("127.0.0.1", "127.0.0.2", StringComparison.Ordinal),
            PeerListenAddress = options.PeerAddress.Replace("127.0.0.1", "127.0.0.2", StringComparison.Ordinal),
        });
        await using var client = KvClient.Create(nodes.Endpoints,
            new KvClientOptions { SimulatedRegion = "ap", Timeout = Patiently.Limit });
        await Patiently.UntilAsync(() => nodes.Server(1).Node!.RoundTrips.Peers.Count > 0, "a round trip is measured");

        await client.Cluster.StatusAsync(nodes.Endpoints[0]);
        var began = Stopwatch.GetTimestamp();
        var status = await client.Cluster.StatusAsync(nodes.Endpoints[0]);

        Assert.InRange(Stopwatch.GetElapsedTime(began), RoundTrip, TimeSpan.MaxValue);
        var (peer, measured) = Assert.Single(status.RoundTrips);
        Assert.Equal(2UL, peer);
        Assert.InRange(measured, RoundTrip, TimeSpan.MaxValue);
    }

    [Fact]
    public void A_round_trip_without_listen_addresses_is_refused()
    {
        var options = new KvStoreServerOptions { Region = "eu", TestRoundTripMilliseconds = 60 };
        var error = Assert.Throws<ConfigurationException>(() => new NodeHost().Create(options));
        Assert.Contains("use kvctl local up --round-trip", error.Message, StringComparison.Ordinal);
    }
}
