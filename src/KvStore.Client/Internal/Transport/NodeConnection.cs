using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Watching;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transport;

/// <summary>The gRPC channel to one node, with its senders, watch streams and health state. Thread-safe.</summary>
internal sealed class NodeConnection
{
    private readonly IDisposable? _channel;
    private readonly Backoff _backoff;
    private readonly Lock _gate = new();
    private int _failures;
    private long _backoffUntil;
    private Failure? _lastFailure;

    /// <param name="channel">Is disposed with the connection.</param>
    public NodeConnection(string address, CallInvoker invoker, IDisposable? channel, Reachability reachability,
        Backoff backoff, KvTransport transport, Dispatcher dispatcher)
    {
        Address = address;
        _channel = channel;
        _backoff = backoff;
        Invoker = invoker;
        Kv = new Kv.KvClient(Invoker);
        Reachability = reachability;
        var isBulk = transport == KvTransport.Bulk;
        ForwardingSender = new UnarySender(this, dispatcher, isBulk);
        Sender = transport == KvTransport.Unary ? ForwardingSender : new SessionSender(this, dispatcher, isBulk);
        Watches = new NodeWatchStreams(this, dispatcher);
        Probe = new NodeProbe(this, dispatcher);
        Stalls = channel is null ? null : new StallDetector(this, dispatcher);
    }

    public string Address { get; }

    public CallInvoker Invoker { get; }

    /// <summary>The invoker for calls that the caller repeats elsewhere. They fail if the node freezes.</summary>
    public CallInvoker FailoverInvoker => field ??= Stalls is null ? Invoker : Invoker.Intercept(Stalls);

    /// <summary>Null for a connection without a channel, whose node is in this process.</summary>
    public StallDetector? Stalls { get; }

    public Kv.KvClient Kv { get; }

    public Cluster.ClusterClient Cluster => field ??= new(Invoker);

    public IOperationSender Sender { get; }

    /// <summary>
    /// The sender for requests that the node must forward to the leader. It uses unary calls, because a node never
    /// forwards a session stream.
    /// </summary>
    public IOperationSender ForwardingSender { get; }

    public Reachability Reachability { get; }

    public NodeWatchStreams Watches { get; }

    public NodeProbe Probe { get; }

    /// <summary>The last failure while the connection is backing off, or null if requests may be sent.</summary>
    public Failure? BackoffFailure
    {
        get
        {
            // The clock is not read for a healthy node.
            var until = Volatile.Read(ref _backoffUntil);
            if (until == 0 || until <= _backoff.Now) return null;
            lock (_gate) return _lastFailure;
        }
    }

    /// <summary>Starts a backoff period after a connection attempt or a stream has failed.</summary>
    public void Rest(Failure failure, long now)
    {
        lock (_gate)
        {
            // The calls that meet the backoff have not reached the node, so they cannot have caused its fault.
            _lastFailure = failure with { IsNodeFault = false };
            Volatile.Write(ref _backoffUntil, now + _backoff.Ticks(_failures++));
        }
        Probe.ConnectionLost();
    }

    /// <summary>Resets the backoff after the node has responded.</summary>
    public void Works()
    {
        Reachability.MarkResponsive();
        if (Volatile.Read(ref _failures) == 0) return;
        lock (_gate)
        {
            _failures = 0;
            Volatile.Write(ref _backoffUntil, 0L);
        }
    }

    /// <inheritdoc cref="IOperationSender.Sweep"/>
    public bool Sweep(long now) => Sender.Sweep(now) | (Sender != ForwardingSender && ForwardingSender.Sweep(now));

    public void Close()
    {
        Sender.Close();
        ForwardingSender.Close();
        Watches.Close();
        _channel?.Dispose();
    }
}
