using System.Net;
using System.Net.Sockets;
using KvStore.Client;
using KvStore.Protocol.Resolving;
using KvStore.Tests;

namespace KvStore.Server.Tests.Transport;

/// <summary>DNS that is slow, fails or changes its answers. tests/scripts/dns.sh uses the system's resolver.</summary>
public sealed class SlowDnsTests : IDisposable
{
    private const string Name = "kv.test";
    private static readonly SocketError[] Outcomes =
    [
        SocketError.Success, SocketError.Success, SocketError.TryAgain, SocketError.NoRecovery,
        SocketError.HostNotFound,
    ];

    private readonly FaultyDns _dns = new();

    public void Dispose() => _dns.Dispose();

    [Fact]
    public async Task Only_a_first_connection_waits_for_a_slow_lookup_and_each_uses_the_newest_answer()
    {
        for (var seed = 0; seed < TestSize.Of(30, 1000); seed++) await RunLookupsAsync(new Random(seed));
    }

    [Theory]
    [InlineData(false, SocketError.HostNotFound)]
    [InlineData(true, SocketError.TryAgain)]
    public async Task A_client_fails_over_to_nodes_that_it_has_not_used_while_DNS_is_down(bool isSilent,
        SocketError error)
    {
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 3, options => options with { DataGroups = 1 });
        await using var client = await KvClient.ConnectAsync(nodes.Endpoints[0], OptionsWithNames(Patiently.Limit));
        await Patiently.UntilAsync(() => _dns.Finished.Distinct().Count() == 3, "all nodes have been looked up");

        if (isSilent) _dns.Hold();
        _dns.Error = error;
        await nodes.EndAsync(1);

        await client.PutAsync("key", "1");
    }

    [Fact]
    public async Task The_timeout_of_a_new_client_names_the_lookup_that_it_has_waited_for()
    {
        _dns.Hold();

        var failure = await Assert.ThrowsAsync<KvUnavailableException>(
            () => KvClient.ConnectAsync("127.0.0.1:1", OptionsWithNames(TimeSpan.FromSeconds(3))));

        Assert.Contains("while DNS has not answered for kv1.test", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_that_starts_while_DNS_is_down_calls_a_peer_back_at_the_source_of_its_connection()
    {
        _dns.Error = SocketError.TryAgain;
        var port = 0;
        using End restarted = new(1, "cluster", resolve: _dns.LookUp, redialPause: TimeSpan.FromMilliseconds(10)),
            peer = new(2, "cluster") { AdjustHello = hello => hello.PeerAddress = $"{Name}:{port}" };
        port = peer.EndPoint.Port;
        restarted.Start([]);
        peer.Start([restarted]);

        restarted.SendUntilReceived(peer);

        Assert.Equal([IPAddress.Loopback], restarted.Transport.Hosts.Resolve(Name, TimeSpan.Zero));
    }

    [Fact]
    public void A_peer_that_moves_while_DNS_is_down_is_called_back_at_its_new_address()
    {
        var port = 0;
        using End node = new(1, "cluster", resolve: _dns.LookUp, redialPause: TimeSpan.FromMilliseconds(10)),
            moved = new(2, "cluster") { AdjustHello = hello => hello.PeerAddress = $"{Name}:{port}" };
        port = moved.EndPoint.Port;
        _dns.Address = IPAddress.IPv6Loopback;
        Assert.Equal([IPAddress.IPv6Loopback], node.Transport.Hosts.Resolve(Name, Patiently.Limit));
        _dns.Error = SocketError.TryAgain;
        node.Start([]);
        moved.Start([node]);

        node.SendUntilReceived(moved);

        Assert.Equal([IPAddress.Loopback], node.Transport.Hosts.Resolve(Name, TimeSpan.Zero));
    }

    private async Task RunLookupsAsync(Random random)
    {
        var (time, lookups) = (new ManualTimeProvider(), new HostLookups(_dns.LookUp));
        var resolver = new HostResolver(lookups, time);
        string? known = null;
        for (var step = 0; step < 8; step++)
        {
            (_dns.Address, _dns.Error) = (new IPAddress(random.Next()), Outcomes[random.Next(Outcomes.Length)]);
            var delay = TimeSpan.FromMilliseconds(Math.Pow(30_000, random.NextDouble()));
            _dns.Hold();
            var resolving = ResolveAsync(resolver);
            var lookup = lookups.StartAsync(Name);

            time.AdvanceTo(time.Now + delay);
            var usesEarlierAnswer = known is not null && delay >= HostResolver.RefreshWaitMax;
            if (usesEarlierAnswer) Assert.Equal((known, known), (await resolving, await ResolveAsync(resolver)));
            else Assert.False(resolving.IsCompleted);

            _dns.Release();
            await lookup;
            var outcome = _dns.Error == SocketError.Success ? $"{_dns.Address}" : $"{_dns.Error}";
            if (_dns.Error == SocketError.Success) known = outcome;
            if (!usesEarlierAnswer) Assert.Equal(known ?? outcome, await resolving);
        }
    }

    private static async Task<string> ResolveAsync(HostResolver resolver)
    {
        try
        {
            var addresses = resolver.ResolveAsync(Name, Timeout.InfiniteTimeSpan, CancellationToken.None).AsTask();
            return Assert.Single(await addresses.WaitAsync(Patiently.Limit)).ToString();
        }
        catch (SocketException e)
        {
            return $"{e.SocketErrorCode}";
        }
    }

    /// <summary>Makes the client dial each node by a name of its own.</summary>
    private KvClientOptions OptionsWithNames(TimeSpan timeout) => new()
    {
        Timeout = timeout,
        ConnectTimeout = timeout,
        Lookups = new(_dns.LookUp),
        DialAddress = url => url.Replace("127.0.0.1", $"kv{new Uri(url).Port}.test", StringComparison.Ordinal),
    };
}
