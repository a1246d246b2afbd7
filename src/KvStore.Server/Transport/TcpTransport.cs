using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.Server.Hosting;
using KvStore.Server.Hosting.Turns;
using KvStore.Server.Identity;
using KvStore.Server.Tls;
using KvStore.StateMachine.Placement;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Transport;

/// <summary>
/// Frames between nodes over TCP: each node dials every other and sends on that connection; what it receives comes on
/// the connections that it accepted. The first frame both ways is a <see cref="Hello"/>; a node of another cluster, or
/// one whose data directory was wiped, is refused.
/// </summary>
internal sealed class TcpTransport(IPEndPoint listen, ILogger<TcpTransport> logger) : ITransport, IDisposable
{
    private readonly object _lock = new();
    // Guarded by _lock.
    private readonly Dictionary<NodeId, PeerLink> _links = [];
    private readonly HashSet<Socket> _accepted = [];
    /// <summary>Those of them whose other side is not known to be a node, the oldest first.</summary>
    private readonly LinkedList<Socket> _strangers = [];
    // Replaced whole under _lock; read without it on every send.
    private volatile IReadOnlyDictionary<NodeId, PeerLink> _published = new Dictionary<NodeId, PeerLink>();
    private IReadOnlyDictionary<NodeId, IReadOnlyList<string>> _peers = new Dictionary<NodeId, IReadOnlyList<string>>();
    /// <summary>
    /// Nodes that dialled this one, and where they say that they are, for as long as their connection stands: they may
    /// be newer than the list.
    /// </summary>
    private readonly Dictionary<NodeId, (Socket Connection, string Address)> _callers = [];
    private volatile IFrameReceiver? _receiver;
    private Socket? _listener;
    private PeerIdentity? _self;
    private Func<NodeId, Hello, string?>? _refuseIncarnation;
    private Action<Hello>? _tell;
    private volatile bool _stopping;

    /// <summary>How long a link waits after a failed dial, unless the other node dials meanwhile.</summary>
    internal TimeSpan RedialPause { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How often a link that has nothing to send looks whether its connection still stands, beside when the other
    /// node's own connection ends.
    /// </summary>
    internal TimeSpan IdleCheck { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>A dial that is not answered within it is given up and made anew.</summary>
    internal TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How long each side waits for the other's first frame. A machine that has gone is noticed sooner, by its silence;
    /// a busy one gets the time to start a thread.
    /// </summary>
    internal TimeSpan GreetingTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>A connection whose other side acknowledges nothing for so long has ended.</summary>
    internal TimeSpan SilenceMax { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long a process on an outdated directory waits, so that a running original connects first.</summary>
    internal TimeSpan OriginalPatience { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>Looks up a name, anew for each dial: its addresses may change.</summary>
    internal Func<string, IPAddress[]> Resolve { get; init; } = Dns.GetHostAddresses;

    /// <summary>The address of this node's simulated region, from which it connects; null in a real cluster.</summary>
    internal IPAddress? Source { get; init; }

    /// <summary>What callers are told who speak HTTP; null: nothing.</summary>
    internal OtherPort? Advice { get; init; }

    /// <summary>How many connections it accepts at once; null: any number.</summary>
    internal ConnectionLimit? Limit { get; init; }

    /// <summary>That of the cluster. Nodes which know only older ones could not read what its log holds.</summary>
    internal Func<uint> ClusterVersion { get; init; } = static () => ClusterVersions.First;

    /// <summary>Null: all connections are plain text.</summary>
    internal NodeTls? Tls { get; init; }

    /// <summary>Told of connections without TLS from nodes that could have it.</summary>
    internal PlainConnections? Plain { get; init; }

    /// <summary>Set before the start. Without it, all processes of a node look the same.</summary>
    internal CopyDetection? Copies { get; set; }

    /// <summary>The process that is admitted for each other node.</summary>
    internal PeerProcesses Processes { get; } = new();

    internal IEnumerable<(NodeId Node, PeerTraffic Traffic)> Traffic =>
        _published.Select(link => (link.Key, link.Value.Traffic));

    /// <summary>Where it listens, once started.</summary>
    public IPEndPoint? LocalEndPoint => _listener?.LocalEndPoint as IPEndPoint;

    /// <summary>Whether the bound port accepts both IPv6 and IPv4.</summary>
    internal bool IsDualStack => _listener is { AddressFamily: AddressFamily.InterNetworkV6, DualMode: true };

    /// <summary>Binds the port. Fails now rather than after the node has opened.</summary>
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
    /// Starts to dial and to accept. <paramref name="refuseIncarnation"/> says why a node with that incarnation is
    /// refused, or null; <paramref name="tell"/> adds to each greeting what changes while the node runs.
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

    public void Send(NodeId to, PeerFrame frame) => LinkTo(to)?.Send(frame);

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

    internal void ReportUnreachable(NodeId node) => _receiver?.Unreachable(node);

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
        Tls = Tls switch { null => TlsSupport.None, { Required: true } => TlsSupport.Needed, _ => TlsSupport.Taken },
    };

    /// <summary>Whether a node takes connections with TLS, on its other ports too.</summary>
    internal bool TakesTls(NodeId node) => Tls is not null && (Tls.Required || LinkTo(node)?.TakesTls == true);

    /// <summary>Why a greeting is not accepted; null when it is. <paramref name="expected"/> none: any node.</summary>
    internal string? Refusal(Hello hello, NodeId expected)
    {
        if (!hello.ClusterId.Span.SequenceEqual(_self!.ClusterId.Span))
            return $"node {hello.NodeId} belongs to another cluster ({Convert.ToHexStringLower(hello.ClusterId.Span)})";
        if (hello.FormatVersion != PeerFraming.FormatVersion)
            return $"node {hello.NodeId} uses peer protocol version {hello.FormatVersion}, but this node uses "
                + $"{PeerFraming.FormatVersion}";
        if (IsTooOld(hello))
            return $"node {hello.NodeId} supports only cluster version "
                + $"{Math.Max(hello.ClusterVersion, ClusterVersions.First)}, but the cluster has version "
                + $"{ClusterVersion()}; upgrade that node";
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

    private bool IsTooOld(Hello hello) => Math.Max(hello.ClusterVersion, ClusterVersions.First) < ClusterVersion();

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

    private List<string> AddressesOf(NodeId node)
    {
        var addresses = new List<string>();
        if (_callers.TryGetValue(node, out var caller) && caller.Address.Length > 0) addresses.Add(caller.Address);
        return [.. addresses.Union(_peers.GetValueOrDefault(node, []))];
    }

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
                PeerLog.AcceptFailed(logger, e.Message);
                // Without a free file descriptor the next attempt fails at once, too.
                Thread.Sleep(RedialPause);
                continue;
            }

            if (Limit?.TryEnter(DropStranger) == false)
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
                _strangers.AddLast(socket);
            }

            new Thread(() => ReceiveAll(socket)) { IsBackground = true, Name = "peer receive" }.Start();
        }
    }

    /// <summary>Connections that say nothing must not keep nodes out, which greet at once.</summary>
    private bool DropStranger()
    {
        lock (_lock)
        {
            if (_strangers.First is not { } oldest) return false;
            _strangers.Remove(oldest);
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
            SilenceLimit.Set(socket, SilenceMax);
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
                SendHello(socket, null, new Hello { Tls = TlsSupport.Needed });
                throw new IOException("the peer connected without TLS, but this node requires it");
            }

            var hello = Hello.Parser.ParseFrom(body);
            var refusal = tls?.Refusal(Tls!, new NodeId(hello.NodeId)) ?? Refusal(hello, NodeId.None);
            refusal ??= Copies?.FindDivergence(hello);
            // After this node has restarted, a clone must not displace the original merely by connecting first.
            if (refusal is null && Copies?.IsFromCopy(hello) == true)
                Processes.AwaitAny(new NodeId(hello.NodeId), OriginalPatience);
            var duplicate = refusal is null ? Processes.Admit(hello, socket, SilenceMax, Send) : null;
            refusal ??= duplicate;
            if (refusal is not null)
            {
                PeerLog.Refused(logger, RemoteHost.Of((socket.RemoteEndPoint as IPEndPoint)?.Address) ?? "?", refusal);
                var other = HelloTo(new NodeId(hello.NodeId));
                (other.Refusal, other.IsDuplicate) = (refusal, duplicate is not null);
                // All that earlier releases read of an answer is whether it fits: then the reason is in their log, too.
                if (IsTooOld(hello)) other.FormatVersion = ClusterVersion();
                if (IsTooOld(hello) || other.LostReplicaId > 0 || other.IsDuplicate) SendHello(socket, tls, other);
                return;
            }

            from = new NodeId(hello.NodeId);
            // A refused duplicate may have seen a copy of this node, so its evidence must not stop this node.
            Copies?.Examine(hello);
            lock (_lock)
            {
                _strangers.Remove(socket);
                _callers[from] = (socket, hello.PeerAddress);
                UpdateLinks();
            }

            SendHello(socket, tls, HelloTo(from));
            socket.ReceiveTimeout = 0;
            LinkTo(from)?.Hurry();
            var isCounted = tls is not null || Tls is null;
            var traffic = LinkTo(from)?.Traffic;
            SeenRun? run = null;
            while (frames.TryRead(out body))
            {
                // One that only greets asks whether there is TLS.
                if (!isCounted) Plain?.Count(PlainConnections.Nodes);
                isCounted = true;
                traffic?.CountReceived(body.Length);
                var frame = PeerFrame.Parser.ParseFrom(body);
                Copies?.Observe(hello, frame, ref run);
                if (frame.Probe != 0) Send(from, new PeerFrame { ProbeAnswer = frame.Probe });
                if (frame.ProbeAnswer != 0) Processes.Answered(hello, frame.ProbeAnswer);
                using (BorrowedTurns.Collect()) _receiver?.Received(from, frame);
            }
        }
        catch (Exception e) when (e is SocketException or IOException or ObjectDisposedException
            or InvalidDataException or InvalidProtocolBufferException)
        {
            if (!_stopping) PeerLog.ReceiveEnded(logger, e.Message);
        }
        finally
        {
            lock (_lock)
            {
                _accepted.Remove(socket);
                _strangers.Remove(socket);
                if (_callers.TryGetValue(from, out var caller) && caller.Connection == socket)
                {
                    _callers.Remove(from);
                    UpdateLinks();
                }
            }

            Processes.Closed(from, socket);
            // Whoever sees its connection end may dial again at once, and needs the place.
            Limit?.Leave();
            socket.Dispose();
            tls?.Dispose();
            LinkTo(from)?.Suspect();
        }
    }

    internal static void SendHello(Socket socket, PeerTls? tls, Hello hello)
    {
        var frame = PeerFraming.Encode(hello);
        if (tls is null) socket.Send(frame);
        else tls.Stream.Write(frame);
        System.Buffers.ArrayPool<byte>.Shared.Return(frame.Array!);
    }

    /// <summary>False for one who has gone, or speaks HTTP and was told where to go.</summary>
    private bool TryGreet(Socket socket, FrameReader frames, out ReadOnlySpan<byte> body)
    {
        try
        {
            return frames.TryRead(out body);
        }
        catch (InvalidDataException) when (Advice is not null && OtherPort.IsHttp(frames.Unread))
        {
            PeerLog.SpeaksHttp(logger, socket.RemoteEndPoint?.ToString() ?? "?", Advice.ClientPort);
            socket.Send(Advice.ToHttp());
            socket.Shutdown(SocketShutdown.Send);
            // Closed with unread bytes, the connection would be reset, and the answer lost.
            var rest = new byte[1024];
            while (socket.Receive(rest) > 0) continue;
            body = default;
            return false;
        }
    }

    private PeerLink? LinkTo(NodeId node) => _published.GetValueOrDefault(node);
}
