using System.Net;
using System.Net.Sockets;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.Server.Configuration;
using KvStore.Server.Peers;
using KvStore.Server.Tls;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Transport;

public sealed class TunnelTests : IDisposable
{
    private static readonly NodeId First = new(1), Second = new(2), Relay = new(3);

    private readonly TestAuthority _authority = new();

    /// <summary>The address at which the first node looks for the second. It is bound, but accepts nothing.</summary>
    private readonly End _nowhere = new(9, "cluster");

    public void Dispose()
    {
        _nowhere.Dispose();
        _authority.Dispose();
    }

    [Theory, InlineData(TlsMode.Off), InlineData(TlsMode.Optional), InlineData(TlsMode.Required)]
    public void Frames_pass_through_a_relay_whole_and_in_order(TlsMode mode)
    {
        using NodeTls? firstTls = Open(1, mode), secondTls = Open(2, mode), relayTls = Open(3, mode);
        using End first = new(1, "cluster", tls: firstTls), second = new(2, "cluster", tls: secondTls),
            relay = new(3, "cluster", tls: relayTls);
        Connect(first, second, relay);

        first.Transport.Relay(Second, Relay);
        Assert.Equal(Second, first.TakeUnreachable());
        Assert.Equal(Relay, first.Transport.RelayOf(Second));
        first.Transport.SendDirectly(Second, End.Frame(1, []));
        for (var i = 0; i < 100; i++) first.Transport.Send(Second, End.Frame((ulong)i + 1000, new byte[i * 1997]));
        // The frames that are on their way still arrive.
        first.Transport.Relay(Second, NodeId.None);

        Assert.Equal(NodeId.None, first.Transport.RelayOf(Second));
        for (var i = 0; i < 100; i++)
        {
            var frame = second.Take();
            while (frame.Messages[0].GroupId == 0) frame = second.Take();
            Assert.Equal(((ulong)i + 1000, i * 1997),
                (frame.Messages[0].GroupId, frame.Messages[0].Entries[0].Payload.Length));
        }
        Assert.True(relay.Transport.Tunnels.CarriedBytes > 9_000_000);
        Assert.DoesNotContain(second.Plain.Measure(), port => port.Value > 0);
    }

    [Fact]
    public async Task The_target_checks_the_identity_of_a_relayed_node_itself()
    {
        var checkedHello = new TaskCompletionSource<Hello>();
        using End first = new(1, "cluster"), relay = new(3, "cluster"), second = new(2, "cluster")
        {
            Refuse = (node, hello) => node == First && checkedHello.TrySetResult(hello) ? "it was wiped" : null,
        };
        Connect(first, second, relay);

        first.Transport.Relay(Second, Relay);

        Assert.Equal(Relay.Value, (await checkedHello.Task.WaitAsync(TimeSpan.FromSeconds(60))).RelayedBy);
        Assert.False(first.Transport.IsConnected(Second));
    }

    [Fact]
    public void A_relay_connects_to_the_address_that_works_and_not_to_one_that_was_announced_since()
    {
        var announced = default(string);
        using End first = new(1, "cluster"), relay = new(3, "cluster"),
            second = new(2, "cluster") { AdjustHello = hello => hello.PeerAddress = announced ?? hello.PeerAddress };
        Connect(first, second, relay);
        announced = _nowhere.EndPoint.ToString();
        using var connection = second.Transport.Tunnels.ConnectToRelay(Relay);
        PeerSockets.Greet(connection, tls: null, second.Transport.HelloTo(Relay));

        first.Transport.Relay(Second, Relay);

        first.SendUntilReceived(second);
        Assert.Equal(Relay, first.Transport.RelayOf(Second));
    }

    [Fact]
    public async Task A_tunnel_leads_to_the_client_port_that_the_relay_knows()
    {
        using var port = new TcpListener(IPAddress.Loopback, 0);
        port.Start();
        using End first = new(1, "cluster"), second = new(2, "cluster"),
            relay = new(3, "cluster") { ClientAddress = port.LocalEndpoint.ToString() };
        Connect(first, second, relay);

        await using var tunnel = await first.Transport.Tunnels.ConnectToClientPortAsync(Second, Relay, default);
        using var accepted = await port.AcceptTcpClientAsync();
        accepted.GetStream().WriteByte(7);
        tunnel.WriteByte(8);

        Assert.Equal((8, 7), (accepted.GetStream().ReadByte(), tunnel.ReadByte()));
        accepted.Close();
        Assert.Equal(-1, tunnel.ReadByte());
    }

    [Theory]
    [InlineData(1, 2, "node 1 was removed")]
    [InlineData(0, 7, "node 7 is not in its cluster map")]
    [InlineData(0, 9, "no direct connection to node 9")]
    [InlineData(0, 2, "no client address of node 2")]
    public async Task A_relay_says_why_it_refuses(ulong removed, ulong target, string reason)
    {
        using End first = new(1, "cluster"), second = new(2, "cluster"),
            relay = new(3, "cluster") { Removed = new NodeId(removed) };
        Connect(first, second, relay);

        var refusal = await Assert.ThrowsAsync<IOException>(
            () => first.Transport.Tunnels.ConnectToClientPortAsync(new NodeId(target), Relay, default));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Tunnels_take_at_most_half_of_the_connections_of_a_relay()
    {
        using var port = new TcpListener(IPAddress.Loopback, 0);
        port.Start();
        using End first = new(1, "cluster"), second = new(2, "cluster"),
            relay = new(3, "cluster", connectionsMax: 7) { ClientAddress = port.LocalEndpoint.ToString() };
        Connect(first, second, relay);
        Task<Stream> OpenAsync() => first.Transport.Tunnels.ConnectToClientPortAsync(Second, Relay, default);

        await using Stream one = await OpenAsync(), two = await OpenAsync(), three = await OpenAsync();

        Assert.Contains("limit", (await Assert.ThrowsAsync<IOException>(OpenAsync)).Message, StringComparison.Ordinal);
    }

    private void Connect(End first, End second, End relay)
    {
        relay.Start([first, second, _nowhere]);
        second.Start([relay]);
        first.Start([relay]);
        foreach (var end in (End[])[first, second])
        {
            end.SendUntilReceived(relay);
            relay.SendUntilReceived(end);
        }
        first.Transport.SetPeers(new Dictionary<NodeId, IReadOnlyList<string>>
        {
            [Second] = [_nowhere.EndPoint.ToString()], [Relay] = [relay.EndPoint.ToString()],
        });
    }

    private NodeTls? Open(ulong node, TlsMode mode) => mode == TlsMode.Off ? null
        : NodeTls.Open(_authority.Secure(new KvStoreServerOptions { NodeId = node }, mode), NullLoggerFactory.Instance);
}
