using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using KvStore.Raft;
using KvStore.Server.Configuration;
using KvStore.Server.Peers;
using KvStore.Server.Tests.Transport;
using KvStore.Server.Tls;

namespace KvStore.Server.Tests.Tls;

/// <summary>
/// Covers TLS between nodes: the data on the wire, which nodes may connect, and the rejection of other peers.
/// </summary>
public sealed class PeerTlsTests : IDisposable
{
    private readonly TestAuthority _authority = new();
    private readonly LineLog _log = new();

    [Theory]
    [InlineData(TlsMode.Required, TlsMode.Required, false)]
    [InlineData(TlsMode.Required, TlsMode.Optional, false)]
    [InlineData(TlsMode.Optional, TlsMode.Optional, false)]
    [InlineData(TlsMode.Optional, TlsMode.Off, true)]
    public void Nodes_speak_TLS_as_soon_as_both_can(TlsMode first, TlsMode second, bool isPlain)
    {
        using var tls = Open(1, first);
        using var otherTls = Open(2, second);
        using var a = new End(1, "cluster", tls: tls);
        using var b = new End(2, "cluster", tls: otherTls);
        a.Start([a, b]);
        b.Start([a, b]);
        a.SendUntilReceived(b);
        b.SendUntilReceived(a);
        Assert.Equal(isPlain, a.Plain.Measure().Any(port => port.Value > 0));
        for (var i = 0; i < 100; i++) a.Transport.Send(new NodeId(2), End.Frame((ulong)i + 1000, new byte[i * 1997]));
        for (var i = 0; i < 100; i++)
        {
            var frame = b.Take();
            while (frame.Messages[0].GroupId < 1000) frame = b.Take();
            Assert.Equal((ulong)i + 1000, frame.Messages[0].GroupId);
            Assert.Equal(i * 1997, frame.Messages[0].Entries[0].Payload.Length);
        }
    }

    [Theory]
    [InlineData(2, 0)]
    [InlineData(3, 1)]
    public void The_calls_of_a_removed_node_are_dropped(ulong removed, int calls)
    {
        using var tls = Open(1, TlsMode.Required);
        using var otherTls = Open(2, TlsMode.Required);
        using var a = new End(1, "cluster", tls: tls) { Removed = new NodeId(removed) };
        using var b = new End(2, "cluster", tls: otherTls);
        a.Start([a, b]);
        b.Start([a, b]);
        b.SendUntilReceived(a);
        var frame = End.Frame(7, []);
        frame.Calls.Add(new Node.Peer.GroupCall());
        b.Transport.Send(new NodeId(1), frame);
        do frame = a.Take();
        while (frame.Messages[0].GroupId != 7);
        Assert.Equal(calls, frame.Calls.Count);
    }

    [Fact]
    public void A_node_with_TLS_ignores_forwarding_on_a_plain_connection()
    {
        using var tls = Open(1, TlsMode.Optional);
        using var secure = new End(1, "cluster", tls: tls);
        using var plain = new End(2, "cluster");
        secure.Start([secure, plain]);
        plain.Start([secure, plain]);
        plain.SendUntilReceived(secure);
        var frame = End.Frame(7, []);
        frame.Forwarding = new() { Greeting = true };
        plain.Transport.Send(new NodeId(1), frame);
        do frame = secure.Take();
        while (frame.Messages[0].GroupId != 7);
        Assert.Null(frame.Forwarding);
    }

    [Fact]
    public void A_node_without_TLS_and_one_that_needs_it_say_so()
    {
        using var tls = Open(1, TlsMode.Required);
        using var secure = new End(1, "cluster", tls: tls);
        using var plain = new End(2, "cluster", loggers: _log);
        secure.Start([secure]);
        plain.Start([secure, plain]);
        _log.Await("the peer requires TLS, but this node has Tls = off");
    }

    [Fact]
    public void No_other_certificate_makes_a_node()
    {
        using var tls = Open(1, TlsMode.Required);
        using var node = new End(1, "cluster", tls: tls, loggers: _log);
        using var claimed = new End(2, "cluster");
        claimed.Start([claimed]);
        node.Start([node]);
        using var stranger = new TestAuthority();
        Refused(null, "it presented no certificate");
        Refused(stranger.MakeNode(2), "(CN=node-2) is not accepted: it was issued by an unknown certificate authority");
        Refused(_authority.Make("other", "kvstore://other/node/2"), "its certificate is for node 2 of cluster other");
        Refused(_authority.Make("user", "kvstore://test/client/2"),
            "its certificate is for client 2 of cluster test, not for node 2");
        Refused(_authority.Make("past", "kvstore://test/node/2", ends: 99), "has expired or is not yet valid");
        Refused(_authority.Make("future", "kvstore://test/node/2", begins: 101), "has expired or is not yet valid");
        Refused(_authority.Make("server", "kvstore://test/node/2", [TestAuthority.ServerUsage]),
            "does not allow this use");
        Refused(_authority.MakeNode(3), "its certificate is for node 3 of cluster test, not for node 2");
        Refused(_authority.Make("nobody", null), "its certificate is for no KvStore identity, not for node 2");

        void Refused(string? certificate, string why)
        {
            using var caller = new TcpClient();
            caller.Connect(node.EndPoint);
            using var stream = new SslStream(caller.GetStream());
            stream.AuthenticateAsClient(new SslClientAuthenticationOptions
            {
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
                ClientCertificateContext = certificate is null ? null : SslStreamCertificateContext.Create(
                    X509Certificate2.CreateFromPemFile(certificate, TestAuthority.KeyOf(certificate)), null, true),
            });
            try
            {
                stream.Write(PeerFraming.Encode(claimed.Transport.HelloTo(new NodeId(1))));
                Assert.Equal(0, stream.Read(new byte[1]));
            }
            catch (IOException)
            {
                // The node has closed the connection.
            }

            _log.Await(why);
        }
    }

    [Fact]
    public void The_connections_with_a_node_end_when_its_authority_is_withdrawn()
    {
        using var old = new TestAuthority();
        var alone = File.ReadAllText(_authority.File);
        old.AppendTo(_authority.File);
        _authority.AppendTo(old.File);
        using var tls = Open(1, TlsMode.Required)!;
        using var oldTls = NodeTls.Open(old.Secure(new KvStoreServerOptions { NodeId = 2 }, TlsMode.Required), _log);
        using var dials = new LineLog();
        using var a = new End(1, "cluster", tls: tls, loggers: dials);
        using var b = new End(2, "cluster", tls: oldTls);
        a.Start([a, b]);
        b.Start([a, b]);
        a.SendUntilReceived(b);
        b.SendUntilReceived(a);

        File.WriteAllText(_authority.File, alone);
        tls.PollFiles();
        tls.PollFiles();
        _log.Await("Refused a connection from 127.0.0.1: its certificate (CN=node-2) is not accepted");
        dials.Await("TLS: its certificate (CN=node-2) is not accepted");
    }

    public void Dispose()
    {
        _authority.Dispose();
        _log.Dispose();
    }

    private NodeTls? Open(ulong node, TlsMode mode) => mode == TlsMode.Off
        ? null : NodeTls.Open(_authority.Secure(new KvStoreServerOptions { NodeId = node }, mode), _log);
}
