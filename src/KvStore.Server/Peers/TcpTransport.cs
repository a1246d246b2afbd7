using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Protocol.Platform;
using KvStore.Protocol.Resolving;
using KvStore.Raft;
using KvStore.Server.Connections;
using KvStore.Server.Identity;
using KvStore.Server.Tls;
using KvStore.Server.Workers;
using KvStore.StateMachine.Placement;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Peers;

/// <summary>
/// Carries frames between nodes over TCP. Each node connects to every other node and sends on that connection. It
/// receives on the connections that it has accepted. The first frame in each direction is a <see cref="Hello"/>. A node
/// of another cluster, or a node whose data directory was wiped, is refused.
/// </summary>
internal sealed class TcpTransport(IPEndPoint listen, ILogger logger) : ITransport, IDisposable
{
    private readonly object _lock = new();
    // Guarded by _lock.
    private readonly Dictionary<NodeId, PeerLink> _links = [];
    private readonly HashSet<Socket> _accepted = [];
    /// <summary>The accepted connections that have not yet been identified as nodes, oldest first.</summary>
    private readonly LinkedList<Socket> _unidentified = [];
    // This copy of _links is replaced as a whole under _lock, so that every send can read it without the lock.
    private volatile IReadOnlyDictionary<NodeId, PeerLink> _published = new Dictionary<NodeId, PeerLink>();
    private IReadOnlyDictionary<NodeId, IReadOnlyList<string>> _peers = new Dictionary<NodeId, IReadOnlyList<string>>();
    /// <summary>
    /// The nodes that have an open connection to this node, with the addresses that they announced. These entries may
    /// be newer than <see cref="_peers"/>.
    /// </summary>
    private readonly Dictionary<NodeId, (Socket Connection, string[] Addresses)> _callers = [];
    private volatile IFrameReceiver? _receiver;
    private Socket? _listener;
    private PeerIdentity? _self;
    private Func<NodeId, Hello, string?>? _refuseIncarnation;
    private Action<Hello>? _tell;
    private volatile bool _stopping;

    /// <summary>
    /// The pause after a failed connection attempt. It ends early if the other node connects to this node.
    /// </summary>
    internal TimeSpan RedialPause { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The interval at which an idle link checks that its connection is still open. The link also checks when the
    /// incoming connection from the other node closes.
    /// </summary>
    internal TimeSpan IdleCheck { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Whether a node has been removed from the cluster.</summary>
    internal Func<NodeId, bool> WasRemoved { get; init; } = static _ => false;

    /// <summary>The time after which an unanswered connection attempt is abandoned and retried.</summary>
    internal TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The timeout for the other side's first frame. It is long enough for a busy machine to start a thread.
    /// <see cref="SilenceMax"/> detects a dead machine sooner.
    /// </summary>
    internal TimeSpan GreetingTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>A connection is closed if the other side acknowledges nothing for this long.</summary>
    internal TimeSpan SilenceMax { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long the connection of a process with an outdated data directory is delayed, so that the original node, if
    /// it is running, can connect first.
    /// </summary>
    internal TimeSpan OriginalConnectTimeout { get; set; } = TimeSpan.FromSeconds(2);

    internal HostResolver Hosts { get; init; } = HostResolver.OfProcess;

    /// <summary>The address of this node's simulated region, from which it connects; null in a real cluster.</summary>
    internal IPAddress? Source { get; init; }

    /// <summary>The response to a client that sends HTTP to this port, or null to send none.</summary>
    internal WrongPortResponse? Advice { get; init; }

    /// <summary>The limit on concurrently accepted connections, or null for no limit.</summary>
    internal ConnectionLimit? Limit { get; init; }

    /// <summary>
    /// Returns the cluster version. Nodes that support only older versions are refused, because they could not read the
    /// log. So are nodes that lack <see cref="ClusterVersions.Minimum"/>, to which the version is about to rise.
    /// </summary>
    internal Func<uint> ClusterVersion { get; init; } = static () => ClusterVersions.Minimum;

    /// <summary>Whether data for a node should be compressed. It is called for each frame that carries data.</summary>
    internal Func<NodeId, bool> CompressesFor { get; init; } = static _ => false;

    /// <summary>Returns the address of a node's client port, or null if it is unknown.</summary>
    internal Func<NodeId, string?> ClientAddressOf { get; init; } = static _ => null;

    /// <summary>The TLS configuration, or null if all connections use plain text.</summary>
    internal NodeTls? Tls { get; init; }

    /// <summary>Counts the plain-text connections from other nodes while TLS is optional.</summary>
    internal PlainConnections? Plain { get; init; }

    /// <summary>
    /// Must be set before the start. Without it, different processes of one node cannot be told apart.
    /// </summary>
    internal CopyDetection? Copies { get; set; }

    /// <summary>The process that is admitted for each other node.</summary>
    internal PeerProcesses Processes { get; } = new();

    internal HandshakeFailures Handshakes { get; } = new();

    internal PeerQueueBudget Queues { get; } = new();

    internal Tunnels Tunnels => LazyInitializer.EnsureInitialized(ref field, () => new Tunnels(this));

    public long QueuedBytes => Queues.Bytes;

    internal IEnumerable<(NodeId Node, PeerTraffic Traffic)> Traffic =>
        _published.Select(link => (link.Key, link.Value.Traffic));

    /// <summary>The listening endpoint, or null before the port is bound.</summary>
    public IPEndPoint? LocalEndPoint => _listener?.LocalEndPoint as IPEndPoint;

    /// <summary>Whether the bound port accepts both IPv6 and IPv4.</summary>
    internal bool IsDualStack => _listener is { AddressFamily: AddressFamily.InterNetworkV6, DualMode: true };

    /// <summary>Binds the port early, so that a conflict is reported before the node opens its data.</summary>
    /// <exception cref="SocketException">The port is in use.</exception>
    public void Bind()
    {
        var socket = new Socket(listen.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (listen.Address.Equals(IPAddress.IPv6Any)) socket.DualMode = true;
            socket.Bind(listen);
        }
        catch
        {
            socket.Dispose();
            throw;
        }

        _listener = socket;
    }

    /// <summary>
    /// Starts connecting and accepting. <paramref name="refuseIncarnation"/> returns the reason for refusing a peer's
    /// incarnation, or null. <paramref name="tell"/> adds the fields that change at run time to each Hello.
    /// </summary>
    public void Start(PeerIdentity self, Func<NodeId, Hello, string?> refuseIncarnation, Action<Hello>? tell = null)
    {
        _self = self;
        _refuseIncarnation = refuseIncarnation;
        _tell = tell;
        _listener!.Listen();
        new Thread(Accept) { IsBackground = true, Name = "peer accept" }.Start();
        lock (_lock) UpdateLinks();
    }

    public void Receive(IFrameReceiver receiver) => _receiver = receiver;

    public bool IsConnected(NodeId node) => LinkTo(node) is { InUse.IsConnected: true };

    public void Send(NodeId to, PeerFrame frame) => LinkTo(to)?.InUse.Send(frame);

    public void SendDirectly(NodeId to, PeerFrame frame) => LinkTo(to)?.Send(frame);

    public void Relay(NodeId to, NodeId relay) => LinkTo(to)?.RelayThrough(relay);

    public NodeId RelayOf(NodeId node) => LinkTo(node)?.InUse.Relay ?? NodeId.None;

    public void SetPeers(IReadOnlyDictionary<NodeId, IReadOnlyList<string>> peers)
    {
        lock (_lock)
        {
            _peers = peers;
            if (_self is not null) UpdateLinks();
        }
    }

    public void Dispose()
    {
        PeerLink[] links;
        lock (_lock)
        {
            _stopping = true;
            _listener?.Dispose();
            foreach (var socket in _accepted) socket.Dispose();
            links = [.. _links.Values];
            _links.Clear();
            _published = new Dictionary<NodeId, PeerLink>();
        }

        foreach (var link in links) link.Stop();
        foreach (var link in links) link.Join();
    }

    internal bool IsInMap(NodeId node)
    {
        lock (_lock) return _peers.ContainsKey(node);
    }

    internal void ReportUnreachable(NodeId node) => _receiver?.Unreachable(node);

    internal bool HasRoomToQueue(long linkBytes) => Queues.HasRoom(linkBytes, _published.Count);

    internal Hello HelloTo(NodeId node)
    {
        var hello = FixedHelloTo(node);
        _tell?.Invoke(hello);
        Copies?.Describe(hello);
        return hello;
    }

    private Hello FixedHelloTo(NodeId node) => new()
    {
        ClusterId = UnsafeByteOperations.UnsafeWrap(_self!.ClusterId),
        NodeId = _self.Node.Value,
        Incarnation = UnsafeByteOperations.UnsafeWrap(_self.Incarnation),
        FormatVersion = PeerFraming.FormatVersion,
        ToNodeId = node.Value,
        PeerAddress = _self.Address,
        ClusterVersion = ClusterVersions.Newest,
        AcceptsZstd = true,
        Tls = Tls switch { null => TlsSupport.None, { Required: true } => TlsSupport.Needed, _ => TlsSupport.Taken },
    };

    /// <summary>Whether a node accepts TLS connections. The answer applies to all of its ports.</summary>
    internal bool TakesTls(NodeId node) => Tls is not null && (Tls.Required || LinkTo(node)?.InUse.TakesTls == true);

    /// <summary>
    /// Returns the reason for refusing a Hello, or null if it is accepted. If <paramref name="expected"/> is
    /// NodeId.None, the Hello may come from any node.
    /// </summary>
    internal string? Refusal(Hello hello, NodeId expected)
    {
        if (!hello.ClusterId.Span.SequenceEqual(_self!.ClusterId.Span))
            return $"node {hello.NodeId} belongs to another cluster ({Convert.ToHexStringLower(hello.ClusterId.Span)})";
        if (hello.FormatVersion != PeerFraming.FormatVersion)
            return $"node {hello.NodeId} uses peer protocol version {hello.FormatVersion}, but this node uses "
                + $"{PeerFraming.FormatVersion}";
        if (IsTooOld(hello))
            return $"node {hello.NodeId} supports only cluster version "
                + $"{Math.Max(hello.ClusterVersion, ClusterVersions.First)}, but the cluster requires version "
                + $"{RequiredVersion}; upgrade that node";
        if (expected != NodeId.None && hello.NodeId != expected.Value)
            return $"expected node {expected} at that address, found node {hello.NodeId}";
        if (hello.ToNodeId != _self.Node.Value)
            return $"node {hello.NodeId} expected node {hello.ToNodeId} at this address, but this is node {_self.Node}";
        if (_refuseIncarnation!(new NodeId(hello.NodeId), hello) is { } refusal) return refusal;
        if (expected != NodeId.None && Copies?.FindDivergence(hello) is { } divergence) return divergence;
        // The handshake of an incoming connection is examined only after its process has been admitted.
        if (expected != NodeId.None) Copies?.Examine(hello);
        return hello.Refusal.Length > 0 ? hello.Refusal : null;
    }

    private uint RequiredVersion => Math.Max(ClusterVersion(), ClusterVersions.Minimum);

    private bool IsTooOld(Hello hello) => hello.ClusterVersion < RequiredVersion;

    private void UpdateLinks()
    {
        if (_stopping) return;
        foreach (var node in _peers.Keys.Union(_callers.Keys))
        {
            if (node == _self!.Node || AddressesOf(node) is not { Count: > 0 } addresses) continue;
            if (_links.TryGetValue(node, out var link)) link.SetAddresses(addresses);
            else _links.Add(node, new PeerLink(node, addresses, this, logger));
        }

        foreach (var gone in _links.Keys.Where(n => !_peers.ContainsKey(n) && !_callers.ContainsKey(n)).ToList())
        {
            _links[gone].Stop();
            _links.Remove(gone);
        }

        _published = new Dictionary<NodeId, PeerLink>(_links);
    }

    private List<string> AddressesOf(NodeId node) =>
        [.. (_callers.GetValueOrDefault(node).Addresses ?? []).Union(_peers.GetValueOrDefault(node, []))];

    private void Accept()
    {
        while (!_stopping)
        {
            Socket socket;
            try
            {
                socket = _listener!.Accept();
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                if (_stopping) return;
                PeerLogMessages.AcceptFailed(logger, e.Message);
                // Pause, because an immediate retry would also fail if the process is out of file descriptors.
#pragma warning disable RS0030 // A socket thread never runs in a simulation.
                Thread.Sleep(RedialPause);
#pragma warning restore RS0030
                continue;
            }

            if (Limit?.TryEnter(DropUnidentifiedConnection) == false)
            {
                socket.Dispose();
                continue;
            }

            lock (_lock)
            {
                if (_stopping)
                {
                    socket.Dispose();
                    Limit?.Leave();
                    return;
                }

                _accepted.Add(socket);
                _unidentified.AddLast(socket);
            }

            new Thread(() => ReceiveAll(socket)) { IsBackground = true, Name = "peer receive" }.Start();
        }
    }

    /// <summary>
    /// Closes the oldest unidentified connection. Idle connections must not lock out nodes, which send their Hello
    /// immediately.
    /// </summary>
    private bool DropUnidentifiedConnection()
    {
        lock (_lock)
        {
            if (_unidentified.First is not { } oldest) return false;
            _unidentified.Remove(oldest);
            oldest.Value.Dispose();
            return true;
        }
    }

    private void ReceiveAll(Socket socket)
    {
        var from = NodeId.None;
        PeerTls? tls = null;
        try
        {
            socket.NoDelay = true;
            TcpLivenessTimeout.Set(socket, SilenceMax);
            socket.ReceiveTimeout = (int)GreetingTimeout.TotalMilliseconds;
            var frames = new FrameReader(socket);
            if (frames.BeginsWithTls())
            {
                tls = PeerTls.Answer(socket, frames.Unread,
                    Tls ?? throw new IOException("the peer uses TLS, but this node has Tls = off"));
                frames = new FrameReader(socket, tls.Stream);
            }

            if (!TryGreet(socket, frames, out var body)) return;
            if (tls is null && Tls is { Required: true })
            {
                PeerSockets.SendHello(socket, null, new Hello { Tls = TlsSupport.Needed });
                throw new IOException("the peer connected without TLS, but this node requires it");
            }

            var hello = Hello.Parser.ParseFrom(body);
            var refusal = tls?.Refusal(Tls!, new NodeId(hello.NodeId)) ?? Refusal(hello, NodeId.None);
            refusal ??= Copies?.FindDivergence(hello);
            if (refusal is null && hello.Tunnel is not null)
            {
                lock (_lock) _unidentified.Remove(socket);
                Tunnels.Carry(hello, socket, tls);
                return;
            }

            // If the connecting process runs on an outdated copy of a data directory, give the original node time to
            // connect. After this node has restarted, a clone could otherwise displace the original by connecting
            // first.
            if (refusal is null && Copies?.IsFromCopy(hello) == true)
                Processes.AwaitAny(new NodeId(hello.NodeId), OriginalConnectTimeout);
            var duplicate = refusal is null ? Processes.Admit(hello, socket, SilenceMax, Send) : null;
            refusal ??= duplicate;
            if (refusal is not null)
            {
                PeerLogMessages.Refused(logger, RemoteHost.Of((socket.RemoteEndPoint as IPEndPoint)?.Address)
                    ?? "?", refusal);
                Handshakes.Refused(hello, _self!.ClusterId.Span, refusal);
                var other = HelloTo(new NodeId(hello.NodeId));
                (other.Refusal, other.IsDuplicate) = (refusal, duplicate is not null);
                if (IsTooOld(hello) || other.LostReplicaId > 0 || other.IsDuplicate)
                    PeerSockets.SendHello(socket, tls, other);
                return;
            }

            from = new NodeId(hello.NodeId);
            // Check the peer's report about this node's past progress only now that the peer has been accepted. A
            // refused duplicate process may have talked to a copy of this node, so its report must not stop this node.
            Copies?.Examine(hello);
            lock (_lock)
            {
                _unidentified.Remove(socket);
                if (hello.RelayedBy == 0)
                    _callers[from] = (socket, PeerAddresses.OfCaller(hello.PeerAddress, socket.RemoteEndPoint, Hosts));
                UpdateLinks();
            }

            PeerSockets.SendHello(socket, tls, HelloTo(from));
            socket.ReceiveTimeout = 0;
            LinkTo(from)?.RedialNow();
            var isDowngraded = tls is null && Tls is not null;
            var isCounted = !isDowngraded;
            var connection = new PeerConnection((socket.RemoteEndPoint as IPEndPoint)?.Address, tls?.Certificate);
            var traffic = LinkTo(from)?.Traffic;
            PeerProgressAnnouncement? run = null;
            using var decompressor = new FrameDecompressor();
            while (frames.TryRead(out body))
            {
                // A connection is counted at its first frame, because one that only sends a Hello is a probe for TLS
                // support.
                if (!isCounted) Plain?.Count(PlainConnections.Nodes);
                isCounted = true;
                var began = Ambient.Time.GetTimestamp();
                traffic?.CountReceived(body.Length);
                var frame = frames.IsCompressed ? decompressor.Decode(body) : PeerFrame.Parser.ParseFrom(body);
                // Calls read and write keys. A removed node's Raft messages pass, so that it learns of its removal.
                if (tls is not null && frame.Calls.Count > 0 && WasRemoved(from)) frame.Calls.Clear();
                // Without an answer to its greeting, the peer forwards by gRPC, where it may be able to use TLS.
                if (isDowngraded) frame.Forwarding = null;
                Copies?.Observe(hello, frame, ref run);
                if (frame.Probe != 0) Send(from, new PeerFrame { ProbeAnswer = frame.Probe });
                if (frame.ProbeAnswer != 0) Processes.Answered(hello, frame.ProbeAnswer);
                using (InlineWorkerExecution.Collect()) _receiver?.Received(from, frame, connection);
                traffic?.AddReceiveTime(Ambient.Time.GetElapsedTime(began));
            }
        }
        catch (Exception e) when (e is SocketException or IOException or ObjectDisposedException
            or InvalidDataException or InvalidProtocolBufferException or OutOfMemoryException)
        {
            if (!_stopping)
                PeerLogMessages.ReceiveEnded(logger, from == NodeId.None ? e.Message : $"node {from}: {e.Message}");
        }
        finally
        {
            lock (_lock)
            {
                _accepted.Remove(socket);
                _unidentified.Remove(socket);
                if (_callers.TryGetValue(from, out var caller) && caller.Connection == socket)
                {
                    _callers.Remove(from);
                    UpdateLinks();
                }
            }

            Processes.Closed(from, socket);
            // Release the slot before closing the socket, because the peer may reconnect immediately.
            Limit?.Leave();
            socket.Dispose();
            tls?.Dispose();
            LinkTo(from)?.Suspect();
        }
    }

    /// <summary>
    /// Reads the first frame. Returns false if the caller has disconnected, or has sent HTTP and was told the correct
    /// port.
    /// </summary>
    private bool TryGreet(Socket socket, FrameReader frames, out ReadOnlySpan<byte> body)
    {
        try
        {
            return frames.TryRead(out body);
        }
        catch (InvalidDataException) when (Advice is not null && WrongPortResponse.IsHttp(frames.Unread))
        {
            PeerLogMessages.SpeaksHttp(logger, socket.RemoteEndPoint?.ToString() ?? "?", Advice.ClientPort);
            socket.Send(Advice.ToHttp());
            socket.Shutdown(SocketShutdown.Send);
            // Closing a socket with unread bytes would reset the connection, and the response would be lost.
            var rest = new byte[1024];
            while (socket.Receive(rest) > 0) continue;
            body = default;
            return false;
        }
    }

    internal PeerLink? LinkTo(NodeId node) => _published.GetValueOrDefault(node);
}
