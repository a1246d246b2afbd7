using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Forwarding;

/// <summary>
/// Collects the calls and replies for one peer, and sends them in order. Batching needs no timer: a deferred flush runs
/// after the requests that already wait for a thread, so their calls join the batch. Thread-safe.
/// </summary>
internal sealed class BatchSender(NodeId peer, ulong ownProcess, ITransport transport, IForwardingHost host)
{
    private ForwardingBatch? _next;

    /// <summary>Whether a thread is sending a batch. Only one may, so that batches stay in order.</summary>
    private bool _isSending;

    /// <summary>Set to 1 while a call of <see cref="Flush"/> is certain to follow.</summary>
    private int _isFlushDue;

    /// <summary>Guards all forwarding state of this peer. No frame is sent and no callback runs under it.</summary>
    public Lock Lock { get; } = new();

    /// <summary>The process to which the batches are addressed, or 0 if it is unknown.</summary>
    public ulong PeerProcess { get; private set; }

    /// <summary>The batch that is sent next. The caller must hold <see cref="Lock"/>.</summary>
    public ForwardingBatch Next => _next ??= new ForwardingBatch();

    /// <summary>The number of replies in <see cref="Next"/>. The caller must hold <see cref="Lock"/>.</summary>
    public int ReplyCount => _next?.Replies.Count ?? 0;

    private Action FlushAction => field ??= Flush;

    /// <summary>Discards what was meant for the peer's previous process. The caller must hold the lock.</summary>
    public void Readdress(ulong process) => (PeerProcess, _next) = (process, null);

    /// <summary>Announces that the caller will call <see cref="Flush"/>, so that no other flush is deferred.</summary>
    public void PromiseFlush() => Volatile.Write(ref _isFlushDue, 1);

    public void FlushSoon()
    {
        if (Volatile.Read(ref _isFlushDue) == 0 && Interlocked.Exchange(ref _isFlushDue, 1) == 0)
            host.Defer(FlushAction);
    }

    public void Flush()
    {
        ForwardingBatch batch;
        lock (Lock)
        {
            Volatile.Write(ref _isFlushDue, 0);
            if (_isSending || _next is null) return;
            (batch, _next, _isSending) = (_next, null, true);
            (batch.Sender, batch.Receiver) = (ownProcess, PeerProcess);
        }
        bool hasMore;
        try
        {
            transport.Send(peer, new PeerFrame { Forwarding = batch });
        }
        finally
        {
            lock (Lock) (_isSending, hasMore) = (false, _next is not null);
        }
        if (hasMore) FlushSoon();
    }
}
