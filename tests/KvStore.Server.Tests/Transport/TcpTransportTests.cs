using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.Server.Peers;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Transport;

public sealed class TcpTransportTests
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(60);

    [Fact]
    public void Frames_arrive_whole_and_in_order()
    {
        using var a = new End(1, "cluster");
        using var b = new End(2, "cluster");
        Connect(a, b);
        a.SendUntilReceived(b);
        for (var i = 0; i < 200; i++) a.Transport.Send(new NodeId(2), End.Frame((ulong)i + 1000, new byte[i * 997]));
        for (var i = 0; i < 200; i++)
        {
            var frame = b.Take();
            while (frame.Messages[0].GroupId < 1000) frame = b.Take();
            Assert.Equal((ulong)i + 1000, frame.Messages[0].GroupId);
            Assert.Equal(i * 997, frame.Messages[0].Entries[0].Payload.Length);
        }
    }

    [Fact]
    public void A_node_of_another_cluster_is_refused()
    {
        using var a = new End(1, "cluster");
        using var b = new End(2, "other cluster");
        Connect(a, b);
        Assert.Contains("another cluster", a.Transport.Refusal(b.Transport.HelloTo(new NodeId(1)), new NodeId(2)),
            StringComparison.Ordinal);
        Assert.Contains("another cluster", b.Transport.Refusal(a.Transport.HelloTo(new NodeId(2)), new NodeId(1)),
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(ClusterVersions.First, ClusterVersions.Minimum)]
    [InlineData(ClusterVersions.Newest, ClusterVersions.Newest)]
    public void A_node_is_refused_if_it_lacks_the_minimum_or_the_current_version(uint current, uint required)
    {
        using var a = new End(1, "cluster", clusterVersion: () => current);
        using var old = new End(2, "cluster");
        a.Start([a, old]);
        old.Start([old]);
        var hello = old.Transport.HelloTo(new NodeId(1));
        hello.ClusterVersion = required;
        Assert.Null(a.Transport.Refusal(hello, new NodeId(2)));
        hello.ClusterVersion--;

        using var dialled = new TcpClient();
        dialled.Connect(a.EndPoint);
        var greeting = PeerFraming.Encode(hello);
        dialled.GetStream().Write(greeting);
        Assert.True(new FrameReader(dialled.Client).TryRead(out var answer));
        Assert.Equal($"node 2 supports only cluster version {required - 1}, but the cluster requires version "
            + $"{required}; upgrade that node",
            old.Transport.Refusal(Hello.Parser.ParseFrom(answer), new NodeId(1)));
    }

    [Fact]
    public void A_wiped_node_is_refused_by_the_incarnation_that_was_seen_first()
    {
        using var a = new End(1, "cluster")
        {
            Refuse = (_, hello) => hello.Incarnation.Span[0] == 2 ? "node 2 was wiped: kvctl node replace 2" : null,
        };
        using var b = new End(2, "cluster");
        Connect(a, b);
        Assert.Equal("node 2 was wiped: kvctl node replace 2",
            a.Transport.Refusal(b.Transport.HelloTo(new NodeId(1)), new NodeId(2)));
    }

    [Fact]
    public void A_connection_that_sends_garbage_is_closed_and_the_others_go_on()
    {
        using var a = new End(1, "cluster");
        using var b = new End(2, "cluster");
        Connect(a, b);
        using (var stranger = new TcpClient())
        {
            stranger.Connect(b.Transport.LocalEndPoint!);
            stranger.GetStream().Write(Enumerable.Repeat((byte)0xFF, 64).ToArray());
            Assert.Equal(0, ReadToEnd(stranger.GetStream()));
        }

        a.SendUntilReceived(b);
    }

    [Fact]
    public void A_node_gets_in_though_connections_that_say_nothing_have_taken_every_place()
    {
        using var a = new End(1, "cluster");
        using var b = new End(2, "cluster", connectionsMax: 2);
        b.Start([a, b]);
        using var first = new TcpClient();
        using var second = new TcpClient();
        first.Connect(b.EndPoint);
        second.Connect(b.EndPoint);
        a.Start([a, b]);
        a.SendUntilReceived(b);
        Assert.Equal(0, ReadToEnd(first.GetStream()));
    }

    [Fact]
    public void A_frame_with_a_flipped_bit_is_refused()
    {
        var frame = PeerFraming.Encode(End.Frame(1, [1, 2, 3]));
        for (var bit = 32; bit < frame.Count * 8; bit++)
        {
            var corrupt = frame.ToArray();
            corrupt[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.Throws<InvalidDataException>(
                () => PeerFraming.Verify(corrupt, corrupt.AsSpan(PeerFraming.HeaderBytes)));
        }
    }

    [Fact]
    public void A_quiet_link_notices_that_the_other_node_died_and_dials_as_soon_as_that_one_does()
    {
        using var a = new End(1, "cluster");
        var b = new End(2, "cluster");
        Connect(a, b);
        a.SendUntilReceived(b);
        b.SendUntilReceived(a);
        b.Dispose();
        Assert.Equal(new NodeId(2), a.TakeUnreachable());
        using var restarted = new End(2, "cluster", b.EndPoint);
        restarted.Start([a, restarted]);
        a.SendUntilReceived(restarted);
    }

    [Fact]
    public async Task A_transport_stops_though_another_node_never_greets()
    {
        using var mute = new TcpListener(IPAddress.Loopback, 0);
        mute.Start();
        var a = new End(1, "cluster");
        a.Start([a]);
        a.Transport.SetPeers(
            new Dictionary<NodeId, IReadOnlyList<string>> { [new NodeId(2)] = [mute.LocalEndpoint.ToString()!] });
        using var dialled = await mute.AcceptSocketAsync();
        Assert.NotEqual(0, await dialled.ReceiveAsync(new byte[1]));
        await Task.Run(a.Dispose).WaitAsync(TimeLimit);
    }

    [Fact]
    public void A_node_that_knows_nobody_answers_whoever_dials_it()
    {
        using var a = new End(1, "cluster");
        using var b = new End(2, "cluster");
        b.Start([]);
        a.Start([a, b]);
        a.SendUntilReceived(b);
        b.SendUntilReceived(a);
    }

    [Fact]
    public void A_node_that_moved_is_answered_at_its_new_address()
    {
        using var a = new End(1, "cluster");
        var b = new End(2, "cluster");
        Connect(a, b);
        a.SendUntilReceived(b);
        b.Dispose();
        Assert.Equal(new NodeId(2), a.TakeUnreachable());
        using var moved = new End(2, "cluster");
        moved.Start([a]);
        a.SendUntilReceived(moved);
    }

    [Fact]
    public void A_node_is_dialled_by_its_name()
    {
        var asked = new ConcurrentQueue<string>();
        using var b = new End(2, "cluster");
        using var a = new End(1, "cluster", resolve: host =>
        {
            asked.Enqueue(host);
            return [IPAddress.Loopback];
        });
        b.Start([]);
        a.Start([a]);
        a.Transport.SetPeers(
            new Dictionary<NodeId, IReadOnlyList<string>> { [new NodeId(2)] = [$"two.test:{b.EndPoint.Port}"] });
        a.SendUntilReceived(b);
        Assert.Equal("two.test", asked.First());
    }

    private static int ReadToEnd(NetworkStream stream)
    {
        stream.ReadTimeout = (int)TimeLimit.TotalMilliseconds;
        var buffer = new byte[16];
        try { return stream.Read(buffer); }
        catch (IOException e)
            when (e.InnerException is SocketException { SocketErrorCode: SocketError.ConnectionReset })
        {
            return 0;
        }
    }

    private static void Connect(params End[] ends)
    {
        foreach (var end in ends) end.Start(ends);
    }
}
