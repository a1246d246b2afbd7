using System.Net;
using System.Net.Sockets;
using KvStore.Protocol;

namespace KvStore.Server.Tests.Transport;

/// <summary>
/// If one address of a host drops packets, the dialer still connects through the host's other addresses.
/// </summary>
public sealed class StaggeredDialerTests
{
    [Fact]
    public async Task The_address_that_answers_wins_over_a_silent_and_a_refusing_one()
    {
        using Socket silent = Bound(), refusing = Bound(), working = Bound();
        working.Listen();
        // Linux drops the connection requests of a listener whose backlog is full.
        silent.Listen(0);
        using var filler = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await filler.ConnectAsync(silent.LocalEndPoint!);
        IPEndPoint[] addresses = [.. ((Socket[])[silent, refusing, working]).Select(s => (IPEndPoint)s.LocalEndPoint!)];

        using var limit = new CancellationTokenSource(Patiently.Limit);
        using var connected = await StaggeredDialer.ConnectAsync(addresses, source: null, limit.Token);
        Assert.Equal(working.LocalEndPoint, connected.RemoteEndPoint);
        using var peer = StaggeredDialer.Connect(addresses, Patiently.Limit, (each, _) => each.NoDelay = true);
        peer.Blocking = true;
        peer.Send("x"u8);
        using Socket first = await working.AcceptAsync(limit.Token), second = await working.AcceptAsync(limit.Token);
        Assert.Equal(1, await second.ReceiveAsync(new byte[1].AsMemory(), limit.Token));
        Assert.Throws<SocketException>(
            () => StaggeredDialer.Connect([addresses[1]], Patiently.Limit, (each, _) => each.NoDelay = true));
    }

    [Fact]
    public void Address_families_alternate()
    {
        IPAddress six = IPAddress.IPv6Loopback, four = IPAddress.Loopback;
        Assert.Equal([six, four, six], StaggeredDialer.EndPointsOf([six, six, four], 1).Select(each => each.Address));
    }

    private static Socket Bound()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }
}
