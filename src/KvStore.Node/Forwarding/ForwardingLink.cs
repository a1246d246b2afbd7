using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Forwarding;

/// <summary>
/// The forwarding between this node and one peer. Calls are sent only after the peer has answered a greeting. That
/// shows that frames pass in both directions, and identifies the process that alone may serve the calls. Thread-safe.
/// </summary>
internal sealed class ForwardingLink
{
    private readonly ulong _ownProcess;
    private readonly BatchSender _sender;
    private readonly CallsFromPeer _incoming;
    private MonotonicTime _nextGreeting;

    public ForwardingLink(NodeId peer, ulong ownProcess, ITransport transport, IForwardingHost host)
    {
        (_ownProcess, _sender) = (ownProcess, new BatchSender(peer, ownProcess, transport, host));
        (Outgoing, _incoming) = (new CallsToPeer(_sender, host), new CallsFromPeer(_sender, host));
    }

    public CallsToPeer Outgoing { get; }

    /// <summary>Sends a greeting, unless one has been sent recently.</summary>
    public void Greet(MonotonicTime now)
    {
        lock (_sender.Lock)
        {
            if (now < _nextGreeting) return;
            _nextGreeting = now + Forwarder.CheckInterval;
            _sender.Next.Greeting = true;
        }
        _sender.Flush();
    }

    /// <summary>Tells the peer to send no more calls, and refuses those that are on their way.</summary>
    public void SayGoodbye()
    {
        lock (_sender.Lock) (_incoming.IsClosed, _sender.Next.Goodbye) = (true, true);
        _sender.Flush();
    }

    public void Receive(ForwardingBatch batch, PeerConnection connection, MonotonicTime now)
    {
        bool hasAnswer;
        lock (_sender.Lock)
        {
            if (batch.Sender != _sender.PeerProcess)
            {
                Outgoing.LoseAll();
                _incoming.Reset();
                _sender.Readdress(batch.Sender);
            }
            var repliesBefore = _sender.ReplyCount;
            // A batch for an earlier process of this node may have been served by that process. The welcome makes the
            // peer give its calls up.
            var isMisaddressed = batch.Receiver != _ownProcess;
            if (!isMisaddressed)
            {
                if (batch.Welcome || batch.Goodbye) Outgoing.IsWelcome = !batch.Goodbye;
                Outgoing.Receive(batch.Replies);
                _incoming.Receive(batch, connection, now);
            }
            var welcomes = isMisaddressed || batch.Greeting;
            if (welcomes) (_sender.Next.Welcome, _sender.Next.Goodbye) = (true, _incoming.IsClosed);
            hasAnswer = welcomes || _sender.ReplyCount > repliesBefore;
        }
        if (hasAnswer) _sender.Flush();
    }

    /// <summary>Called when frames to the peer may have been lost.</summary>
    public void Break()
    {
        lock (_sender.Lock) Outgoing.LoseAll();
    }

    /// <summary>Returns whether calls remain in either direction.</summary>
    public bool Check(MonotonicTime now)
    {
        bool hasCalls;
        lock (_sender.Lock)
        {
            Outgoing.Check(now);
            _incoming.Check(now);
            hasCalls = Outgoing.Count + _incoming.Count > 0;
        }
        _sender.Flush();
        return hasCalls;
    }
}
