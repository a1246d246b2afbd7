using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Forwarding;

/// <summary>A call that this node has forwarded. Its task completes once, on a thread of the host.</summary>
internal sealed class PendingCall(CallsToPeer owner, int bytes, MonotonicTime? deadline, Func<bool> isLost)
    : TaskCompletionSource<ForwardedReply>
{
    private bool _seemedLost;

    public ulong Id { get; set; }

    public int Bytes => bytes;

    /// <summary>Whether the call was already pending at the previous check.</summary>
    public bool IsOld { get; set; }

    /// <summary>Gives the call up, unless it has completed. Thread-safe.</summary>
    public void Cancel() => owner.Cancel(this);

    /// <summary>Lets the peer release the response for which it has sent a ticket. Thread-safe.</summary>
    public void DiscardResponse() => owner.DiscardResponse(this);

    /// <summary>
    /// Returns the outcome with which the call must be abandoned, or null. The peer must seem lost at two checks in a
    /// row, so that a leader which has just handed over can still respond.
    /// </summary>
    public ForwardingOutcome? Check(MonotonicTime now)
    {
        if (deadline <= now) return ForwardingOutcome.Expired;
        var seemedLost = _seemedLost;
        _seemedLost = isLost();
        return seemedLost && _seemedLost ? ForwardingOutcome.Lost : null;
    }
}
