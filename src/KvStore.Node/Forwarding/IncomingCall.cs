using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Forwarding;

/// <summary>
/// A call that another node has forwarded to this one. It is cancelled when its caller gives up or its deadline passes.
/// </summary>
internal sealed class IncomingCall(CallsFromPeer owner, ForwardedCall request, PeerConnection connection,
    MonotonicTime? deadline) : CancellationTokenSource
{
    public ForwardedCall Request => request;

    public PeerConnection Connection => connection;

    /// <summary>Null if the caller has set no deadline.</summary>
    public MonotonicTime? Deadline => deadline;

    /// <summary>Sends the reply, unless the call already has one. Thread-safe.</summary>
    public void Reply(ForwardedReply reply) => owner.Reply(this, reply);

    /// <summary>
    /// Must follow a reply with a ticket, once the response has been fetched or dropped. Until then, the peer can still
    /// cancel the call. Thread-safe.
    /// </summary>
    public void EndFetch() => owner.EndFetch(this);
}
