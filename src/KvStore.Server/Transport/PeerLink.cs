using System.Buffers;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.Server.Hosting;
using KvStore.Server.Tls;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Transport;

/// <summary>
/// This node's sending side to one other node: dials, greets, and sends. A frame is written by the caller's own thread
/// when the socket takes it, else by the link's thread: on a quiet link a message costs no wake-up here.
/// </summary>
internal sealed class PeerLink
{
    /// <summary>More than the four data groups of a new cluster may have in flight to one node.</summary>
    private const int QueuedBytesMax = 128 << 20;
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(100);
    private readonly NodeId _node;
    private readonly TcpTransport _transport;
    private readonly ILogger _logger;
    private readonly FutexEvent _gate = new();
    private readonly Thread _thread;
    private readonly object _lock = new();
    // Guarded by _lock. Frames that the socket has not taken yet; the first may be sent in part (_sentOfFirst).
    private readonly Queue<ArraySegment<byte>> _queue = [];
    private int _sentOfFirst;
    private long _queuedBytes;
    // Guarded by _lock. Null while there is no greeted connection: frames are dropped then, Raft sends again.
    private Socket? _socket;
    // Guarded by _lock, with the connection; null: it has no TLS.
    private PeerTls? _tls;
    // Guarded by _lock. The newest dial's, which a stop ends: a greeting may take long.
    private Socket? _dialled;
    private volatile Addresses _addresses;
    private volatile TlsSupport _otherTls;
    // Of the link's thread. TLS failed where it is optional: the next connection does without.
    private bool _avoidsTls;
    // Of the link's thread. The process that answered the newest handshake.
    private ulong _process;
    private volatile bool _stopping;

    public PeerLink(NodeId node, IReadOnlyList<string> addresses, TcpTransport transport, ILogger logger)
    {
        _node = node;
        _addresses = new Addresses(addresses);
        _transport = transport;
        _logger = logger;
        _thread = new Thread(Run) { IsBackground = true, Name = $"peer {node}" };
        _thread.Start();
    }

    public PeerTraffic Traffic { get; } = new();

    /// <summary>Where the node may be, the likeliest first.</summary>
    public void SetAddresses(IReadOnlyList<string> addresses)
    {
        if (!_addresses.List.SequenceEqual(addresses)) _addresses = new Addresses(addresses);
    }

    /// <summary>Whether the other node said so when it was last greeted.</summary>
    public bool TakesTls => _otherTls != TlsSupport.None;

    /// <summary>The other node is there: a link that waits before it dials again need not.</summary>
    public void Hurry() => _gate.Set();

    /// <summary>
    /// The other node's own connection ended, so this one may have too, or will in a moment: a link with nothing to
    /// send would not notice. Waits for that moment.
    /// </summary>
    public void Suspect()
    {
        Socket? socket;
        lock (_lock) socket = _socket;
        try
        {
            socket?.Poll(Moment, SelectMode.SelectRead);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The link's thread has noticed.
        }

        _gate.Set();
    }

    public void Send(PeerFrame frame)
    {
        var dropped = false;
        _transport.Copies?.Stamp(frame);
        lock (_lock)
        {
            if (_socket is null)
            {
                Traffic.CountDropped();
                return;
            }
            var encoded = PeerFraming.Encode(frame);
            if (_queuedBytes + encoded.Count > QueuedBytesMax)
            {
                ArrayPool<byte>.Shared.Return(encoded.Array!);
                Traffic.CountDropped();
                dropped = true;
            }
            else
            {
                if (_tls is not null) encoded = _tls.Seal(encoded);
                _queue.Enqueue(encoded);
                _queuedBytes += encoded.Count;
                if (_queue.Count > 1) return;
                if (SendQueued(_socket)) return;
            }
        }

        if (dropped) _transport.ReportUnreachable(_node);
        else _gate.Set();
    }

    public void Stop()
    {
        lock (_lock)
        {
            _stopping = true;
            _dialled?.Dispose();
        }

        Disconnect();
        _gate.Set();
    }

    public void Join() => _thread.Join();

    private void Run()
    {
        while (!_stopping)
        {
            var (socket, tls) = Dial();
            if (socket is null)
            {
                _gate.Wait(_transport.RedialPause);
                continue;
            }

            lock (_lock) (_socket, _tls) = (socket, tls);
            Pump(socket, tls is not null);
            Disconnect();
            socket.Dispose();
            if (_stopping) return;
            _transport.ReportUnreachable(_node);
            PeerLog.LinkDown(_logger, _node.Value);
        }
    }

    // Writes what callers could not, until the connection breaks.
    private void Pump(Socket socket, bool hasTls)
    {
        try
        {
            ulong? announced = null;
            while (!_stopping && !_transport.Processes.HasOther(_node, _process))
            {
                // Followers have nothing else to send to each other, but each needs evidence of the other's progress.
                if (_transport.Copies?.WalBatch is { } batch && batch != announced)
                {
                    announced = batch;
                    Send(new PeerFrame());
                }

                bool empty;
                lock (_lock)
                {
                    if (_socket != socket) return;
                    empty = SendQueued(socket);
                }

                SilenceLimit.Follow(socket, _transport.SilenceMax);
                if (empty)
                {
                    _gate.Wait(_transport.IdleCheck);
                    // The other side says nothing after its greeting, but for TLS, which tells why it ends.
                    if (socket.Poll(0, SelectMode.SelectRead) && (hasTls || socket.Available == 0)) return;
                }
                else
                {
                    socket.Poll(TimeSpan.FromMilliseconds(100), SelectMode.SelectWrite);
                }
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            if (!_stopping) PeerLog.LinkBroken(_logger, _node.Value, e.Message);
        }
    }

    // True when nothing is left. A broken connection leaves the frames to Disconnect, which drops them.
    private bool SendQueued(Socket socket)
    {
        while (_queue.TryPeek(out var first))
        {
            var sent = socket.Send(first.AsSpan(_sentOfFirst), SocketFlags.None, out var error);
            if (error is SocketError.WouldBlock or SocketError.IOPending) return false;
            if (error != SocketError.Success)
            {
                _socket = null;
                return false;
            }

            Traffic.CountSent(sent);
            _sentOfFirst += sent;
            if (_sentOfFirst < first.Count) continue;
            _queue.Dequeue();
            _queuedBytes -= first.Count;
            _sentOfFirst = 0;
            ArrayPool<byte>.Shared.Return(first.Array!);
        }

        return true;
    }

    /// <summary>
    /// Where TLS is optional, a first connection asks whether the other node takes it, too: one of an earlier release
    /// would wait for the rest of what it takes for a frame.
    /// </summary>
    private (Socket? Socket, PeerTls? Tls) Dial()
    {
        if (_transport.Tls is not { } tls) return Dial(null);
        if (tls.Required) return Dial(tls);
        var avoidsTls = _avoidsTls;
        _avoidsTls = false;
        var plain = Dial(null);
        if (plain.Socket is null || _otherTls == TlsSupport.None || (avoidsTls && _otherTls == TlsSupport.Taken))
            return plain;
        plain.Socket.Dispose();
        var secure = Dial(tls);
        _avoidsTls = secure.Socket is null;
        return secure;
    }

    private (Socket? Socket, PeerTls? Tls) Dial(NodeTls? tls)
    {
        Socket? socket = null;
        var addresses = _addresses;
        var address = addresses.Current;
        PeerTls? secure = null;
        try
        {
            var endPoints = addresses.Find(_transport.Resolve);
            // The timeout ends before TCP would retransmit, so a new dial finds a repaired network sooner.
            socket = StaggeredDialer.Connect(endPoints, _transport.ConnectTimeout, (each, target) =>
            {
                // The buffer sizes stay unset, so that the kernel fits them to the link.
                each.NoDelay = true;
                SilenceLimit.Set(each, _transport.SilenceMax);
                SimulatedRegions.Bind(each, target, _transport.Source);
            });
            lock (_lock)
            {
                if (_stopping) throw new ObjectDisposedException(nameof(PeerLink));
                _dialled = socket;
            }

            socket.SendTimeout = socket.ReceiveTimeout = (int)_transport.GreetingTimeout.TotalMilliseconds;
            socket.Blocking = true;
            if (tls is not null) secure = PeerTls.Call(socket, tls, _node);
            Greet(socket, secure);
            socket.Blocking = false;
            PeerLog.LinkUp(_logger, _node.Value, address);
            return (socket, secure);
        }
        catch (Exception e) when (e is SocketException or IOException or InvalidDataException
            or InvalidProtocolBufferException or FormatException or ObjectDisposedException)
        {
            socket?.Dispose();
            secure?.Dispose();
            addresses.Failed();
            if (!_stopping) PeerLog.DialFailed(_logger, _node.Value, address, e.Message);
            return default;
        }
    }

    private void Greet(Socket socket, PeerTls? tls)
    {
        TcpTransport.SendHello(socket, tls, _transport.HelloTo(_node));
        if (!new FrameReader(socket, tls?.Stream).TryRead(out var body))
            throw new IOException("the peer closed the connection during the handshake");
        var answer = Hello.Parser.ParseFrom(body);
        _otherTls = answer.Tls;
        if (tls is null && answer.Tls == TlsSupport.Needed)
        {
            // Nothing else is said without TLS, and nothing else matters.
            if (_transport.Tls is not null) return;
            throw new IOException("the peer requires TLS, but this node has Tls = off");
        }

        if (_transport.Refusal(answer, _node) is { } refusal) throw new IOException(refusal);
        _process = answer.ProcessId;
        if (_transport.Processes.HasOther(_node, _process))
            throw new IOException($"another process is connected as node {_node}");
    }

    private void Disconnect()
    {
        lock (_lock)
        {
            _socket?.Dispose();
            _tls?.Dispose();
            (_socket, _tls) = (null, null);
            while (_queue.TryDequeue(out var frame)) ArrayPool<byte>.Shared.Return(frame.Array!);
            _queuedBytes = 0;
            _sentOfFirst = 0;
        }
    }

    /// <summary>Tried in turn, by the link's thread alone.</summary>
    private sealed class Addresses(IReadOnlyList<string> list)
    {
        private int _failures;

        public IReadOnlyList<string> List => list;
        public string Current => list[_failures % list.Count];
        public void Failed() => _failures++;

        /// <summary>All addresses of the name, starting with another one after each failure.</summary>
        /// <exception cref="SocketException">Nobody knows the name.</exception>
        public IPEndPoint[] Find(Func<string, IPAddress[]> resolve)
        {
            if (IPEndPoint.TryParse(Current, out var known)) return [known];
            var colon = Current.LastIndexOf(':');
            var (host, port) = (Current[..colon], int.Parse(Current.AsSpan(colon + 1), CultureInfo.InvariantCulture));
            if (host == "localhost") return [new IPEndPoint(IPAddress.Loopback, port)];
            var found = StaggeredDialer.EndPointsOf(resolve(host), port);
            var first = _failures / list.Count % found.Length;
            return [.. found[first..], .. found[..first]];
        }
    }
}
