using System.Net.Sockets;
using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Server.Peers;

/// <summary>
/// Opens connections through a third node, and carries those of other nodes (docs/internals/formats/peer.md). The two
/// ends make their usual handshakes inside the tunnel, so the relay cannot act for either, and cannot read what TLS
/// protects. A relay connects only directly, and only to the nodes of its cluster. Thread-safe.
/// </summary>
internal sealed class Tunnels(TcpTransport transport)
{
    private long _carriedBytes;
    private int _carried;

    /// <summary>The bytes that this node has relayed between other nodes.</summary>
    public long CarriedBytes => Interlocked.Read(ref _carriedBytes);

    /// <summary>Connects to a relay's peer port. The next step is <see cref="Request"/>.</summary>
    /// <exception cref="SocketException">The relay cannot be reached.</exception>
    public Socket ConnectToRelay(NodeId relay) => PeerSockets.Connect(new PeerAddresses(
        [PeerPortOf(relay) ?? throw new SocketException((int)SocketError.HostUnreachable)]), transport);

    /// <summary>Asks the relay to extend the connection. The socket then behaves as if it led to the target.</summary>
    /// <exception cref="IOException">The relay has refused.</exception>
    public void Request(Socket socket, NodeId relay, TunnelRequest request)
    {
        using var tls = transport.TakesTls(relay) ? PeerTls.Call(socket, transport.Tls!, relay) : null;
        var hello = transport.HelloTo(relay);
        hello.Tunnel = request;
        var answer = PeerSockets.Greet(socket, tls, hello);
        if (!request.Equals(answer.Tunnel))
            throw new IOException($"node {relay} does not relay the connection"
                + (answer.Refusal.Length > 0 ? $": {answer.Refusal}" : ""));
    }

    /// <summary>Connects to a node's client port. The blocking handshake runs on a thread of its own.</summary>
    public Task<Stream> ConnectToClientPortAsync(NodeId node, NodeId relay, CancellationToken cancellationToken) =>
        Task.Factory.StartNew<Stream>(() =>
        {
            var socket = ConnectToRelay(relay);
            try
            {
                using (cancellationToken.Register(socket.Dispose))
                    Request(socket, relay, new TunnelRequest { NodeId = node.Value, ToClientPort = true });
                return new NetworkStream(socket, ownsSocket: true);
            }
            catch
            {
                socket.Dispose();
                throw;
            }
        }, cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Serves the request of a node whose Hello has been accepted. Blocks until the tunnel closes.</summary>
    public void Carry(Hello hello, Socket caller, PeerTls? tls)
    {
        var carried = Interlocked.Increment(ref _carried);
        try
        {
            var (onward, refusal) = ConnectOnward(hello, carried);
            using var target = onward;
            PeerSockets.SendHello(caller, tls,
                target is null ? new Hello { Refusal = refusal } : new Hello { Tunnel = hello.Tunnel });
            // The caller must speak first, or it could read the target's first bytes together with the answer.
            if (target is not null && caller.Poll(transport.GreetingTimeout, SelectMode.SelectRead))
                SocketSplice.Run(caller, target, transport.SilenceMax,
                    bytes => Interlocked.Add(ref _carriedBytes, bytes));
        }
        finally
        {
            Interlocked.Decrement(ref _carried);
        }
    }

    private string? PeerPortOf(NodeId node) => transport.LinkTo(node)?.ConnectedTo?.ToString();

    private (Socket? Socket, string Refusal) ConnectOnward(Hello hello, int carried)
    {
        var (caller, node) = (new NodeId(hello.NodeId), new NodeId(hello.Tunnel.NodeId));
        if (transport.WasRemoved(caller)) return (null, $"node {caller} was removed from the cluster");
        if (transport.Processes.HasOther(caller, hello.ProcessId))
            return (null, $"another process is connected as node {caller}");
        // The other half of the port's connections remains for this node's own links.
        if (carried > transport.Limit?.Max / 2) return (null, "it has reached its limit of relayed connections");
        if (!transport.IsInMap(node)) return (null, $"node {node} is not in its cluster map");
        if (PeerPortOf(node) is not { } peerPort) return (null, $"it has no direct connection to node {node}");
        if ((hello.Tunnel.ToClientPort ? transport.ClientAddressOf(node) : peerPort) is not { Length: > 0 } address)
            return (null, $"it knows no client address of node {node}");
        try
        {
            return (PeerSockets.Connect(new PeerAddresses([address]), transport), "");
        }
        catch (Exception e) when (e is SocketException or FormatException)
        {
            return (null, $"it cannot reach node {node} at {address}: {e.Message}");
        }
    }
}
