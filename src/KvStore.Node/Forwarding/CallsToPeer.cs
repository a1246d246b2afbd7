using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Forwarding;

/// <summary>
/// The calls that this node has forwarded to one peer. A call is sent once and never repeated. Except for
/// <see cref="TryAdd"/>, <see cref="Cancel"/> and <see cref="DiscardResponse"/>, the methods require the sender's lock.
/// </summary>
internal sealed class CallsToPeer(BatchSender sender, IForwardingHost host)
{
    /// <summary>
    /// The limits on pending calls. They bound the memory for a frozen peer, and the bytes of calls and replies behind
    /// which a Raft message can wait.
    /// </summary>
    public const int CallsMax = 512, BytesMax = 1 << 20;

    private readonly Dictionary<ulong, PendingCall> _pending = [];
    private ulong _lastId;
    private int _bytes;
    private volatile bool _isWelcome;

    /// <summary>Whether the peer accepts calls. It may be read without the lock.</summary>
    public bool IsWelcome { get => _isWelcome; set => _isWelcome = value; }

    public int Count => _pending.Count;

    /// <summary>Returns null, and sends nothing, if the peer accepts no calls or the limits are reached.</summary>
    public PendingCall? TryAdd(ForwardedCall call, MonotonicTime? deadline, Func<bool> isLost)
    {
        var pending = new PendingCall(this, call.CalculateSize(), deadline, isLost);
        bool isAlone;
        lock (sender.Lock)
        {
            if (!_isWelcome || _pending.Count == CallsMax || _bytes + pending.Bytes > BytesMax) return null;
            isAlone = _pending.Count == 0;
            call.Id = pending.Id = ++_lastId;
            _pending.Add(pending.Id, pending);
            _bytes += pending.Bytes;
            sender.Next.Calls.Add(call);
        }
        if (isAlone) sender.Flush();
        else sender.FlushSoon();
        return pending;
    }

    public void Cancel(PendingCall call)
    {
        lock (sender.Lock)
        {
            if (!_pending.ContainsKey(call.Id)) return;
            Abandon(call, ForwardingOutcome.Cancelled);
        }
        sender.FlushSoon();
    }

    public void DiscardResponse(PendingCall call)
    {
        lock (sender.Lock) sender.Next.Cancelled.Add(call.Id);
        sender.Flush();
    }

    public void Receive(IList<ForwardedReply> replies)
    {
        for (var start = 0; start < replies.Count; start += Forwarder.CallsPerWorkItem)
        {
            var (first, calls) = (start, new PendingCall?[Math.Min(Forwarder.CallsPerWorkItem, replies.Count - start)]);
            for (var i = 0; i < calls.Length; i++) calls[i] = Remove(replies[first + i].Id);
            host.Defer(() =>
            {
                for (var i = 0; i < calls.Length; i++) calls[i]?.SetResult(replies[first + i]);
            });
        }
    }

    /// <summary>Gives up all calls, and accepts no more until the peer has welcomed this node again.</summary>
    public void LoseAll()
    {
        _isWelcome = false;
        foreach (var call in _pending.Values.ToArray()) Abandon(call, ForwardingOutcome.Lost);
    }

    /// <summary>
    /// Abandons the calls that can no longer succeed. It asks the peer about other old calls, because the transport
    /// does not report every lost frame.
    /// </summary>
    public void Check(MonotonicTime now)
    {
        foreach (var call in _pending.Values.ToArray())
        {
            if (call.Check(now) is { } outcome) Abandon(call, outcome);
            else if (call.IsOld) sender.Next.Awaited.Add(call.Id);
            call.IsOld = true;
        }
    }

    private void Abandon(PendingCall call, ForwardingOutcome outcome)
    {
        Remove(call.Id);
        sender.Next.Cancelled.Add(call.Id);
        host.Defer(() => call.SetResult(new ForwardedReply { Id = call.Id, Outcome = outcome }));
    }

    private PendingCall? Remove(ulong id)
    {
        if (_pending.Remove(id, out var call)) _bytes -= call.Bytes;
        return call;
    }
}
