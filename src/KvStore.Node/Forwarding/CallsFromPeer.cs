using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Forwarding;

/// <summary>
/// The calls that one peer has forwarded to this node. Each is served at most once. Except for <see cref="Reply"/> and
/// <see cref="EndFetch"/>, the methods require the sender's lock.
/// </summary>
internal sealed class CallsFromPeer(BatchSender sender, IForwardingHost host)
{
    /// <summary>It exceeds the peer's own limit, because a write continues after its caller has given up.</summary>
    public const int CallsMax = 2 * CallsToPeer.CallsMax;

    private readonly Dictionary<ulong, IncomingCall> _running = [];

    /// <summary>The calls whose reply was a ticket. Cancelling such a call releases its response.</summary>
    private readonly Dictionary<ulong, IncomingCall> _awaitingFetch = [];

    /// <summary>The highest id received. A call with a lower or equal id is a duplicate, or was overtaken.</summary>
    private ulong _lastId;

    public int Count => _running.Count;

    /// <summary>Whether new calls are refused, because this node is stopping.</summary>
    public bool IsClosed { get; set; }

    public void Receive(ForwardingBatch batch, PeerConnection connection, MonotonicTime now)
    {
        List<IncomingCall>? accepted = null;
        for (var i = 0; i < batch.Calls.Count; i++)
        {
            var request = batch.Calls[i];
            if (request.Id <= _lastId) continue;
            _lastId = request.Id;
            if (IsClosed || _running.Count == CallsMax)
            {
                AddReply(request.Id, ForwardingOutcome.Refused);
                continue;
            }
            var call = new IncomingCall(this, request, connection,
                request.TimeoutMs == 0 ? null : now + TimeSpan.FromMilliseconds(request.TimeoutMs));
            _running.Add(request.Id, call);
            (accepted ??= []).Add(call);
            if (accepted.Count < Forwarder.CallsPerWorkItem) continue;
            ServeLater(accepted);
            accepted = null;
        }
        if (accepted is not null) ServeLater(accepted);
        for (var i = 0; i < batch.Cancelled.Count; i++)
            if (_running.TryGetValue(batch.Cancelled[i], out var call)
                || _awaitingFetch.Remove(batch.Cancelled[i], out call))
                host.Defer(call.Cancel);
        // If the call has just completed, its reply arrives first, and this one is ignored.
        for (var i = 0; i < batch.Awaited.Count; i++)
            if (!_running.ContainsKey(batch.Awaited[i])) AddReply(batch.Awaited[i], ForwardingOutcome.Lost);
    }

    public void Reply(IncomingCall call, ForwardedReply reply)
    {
        bool isLast;
        lock (sender.Lock)
        {
            reply.Id = call.Request.Id;
            if (_running.GetValueOrDefault(reply.Id) != call) return;
            _running.Remove(reply.Id);
            if (reply.Ticket.Length > 0) _awaitingFetch.Add(reply.Id, call);
            sender.Next.Replies.Add(reply);
            isLast = _running.Count == 0;
        }
        if (isLast) sender.Flush();
        else sender.FlushSoon();
    }

    public void EndFetch(IncomingCall call)
    {
        lock (sender.Lock)
            if (_awaitingFetch.GetValueOrDefault(call.Request.Id) == call) _awaitingFetch.Remove(call.Request.Id);
    }

    /// <summary>Cancels and forgets the calls of the peer's previous process.</summary>
    public void Reset()
    {
        foreach (var call in _running.Values.Concat(_awaitingFetch.Values)) host.Defer(call.Cancel);
        _running.Clear();
        _awaitingFetch.Clear();
        _lastId = 0;
    }

    /// <summary>Cancels the calls whose deadline has passed, in case the peer's cancellation does not arrive.</summary>
    public void Check(MonotonicTime now)
    {
        foreach (var call in _running.Values)
            if (call.Deadline <= now && !call.IsCancellationRequested) host.Defer(call.Cancel);
    }

    private void AddReply(ulong id, ForwardingOutcome outcome) =>
        sender.Next.Replies.Add(new ForwardedReply { Id = id, Outcome = outcome });

    /// <summary>
    /// Keeps the handlers off the thread that receives Raft's messages. They wait for the disk and for locks
    /// asynchronously, so starting them in sequence delays the other calls only by their CPU time.
    /// </summary>
    private void ServeLater(List<IncomingCall> calls) => host.Defer(() =>
    {
        sender.PromiseFlush();
        foreach (var call in calls) host.Serve(call);
        sender.Flush();
    });
}
