using System.Net;
using System.Net.Sockets;

namespace KvStore.Client.Tests;

public sealed class ConnectTimeoutTests
{
    [Fact]
    public async Task Nodes_that_refuse_the_connection_do_not_end_the_wait_for_a_slow_node()
    {
        // The client asks three nodes at once, so four nodes take two rounds.
        using Socket slow = Bound(), second = Bound(), third = Bound(), fourth = Bound();
        slow.Listen();
        var endpoints = $"{slow.LocalEndPoint},{second.LocalEndPoint},{third.LocalEndPoint},{fourth.LocalEndPoint}";
        var options = new KvClientOptions { ConnectTimeout = TimeSpan.FromSeconds(6) };

        var failure = await Assert.ThrowsAsync<KvUnavailableException>(() => KvClient.ConnectAsync(endpoints, options));

        Assert.StartsWith("No node returned the cluster map within", failure.Message, StringComparison.Ordinal);
    }

    private static Socket Bound()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }
}
