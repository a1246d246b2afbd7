using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Transport;

/// <summary>
/// Carries frames between nodes on a best-effort basis. Frames may be lost, delayed or duplicated, and are dropped when
/// a queue is full. The frames of one connection arrive in order.
/// </summary>
public interface ITransport
{
    /// <summary>The maximum size of a serialized frame. A larger frame is dropped.</summary>
    const int FrameBytesMax = 64 << 20;

    /// <summary>The maximum size of a state or a reply, which leaves room for the rest of its frame.</summary>
    const int ContentBytesMax = FrameBytesMax - (2 << 20);

    /// <summary>The memory of the frames that wait to be sent.</summary>
    long QueuedBytes => 0;

    /// <summary>
    /// Returns false if a frame to the node would be dropped for lack of a connection. The receiver is not told about
    /// such frames.
    /// </summary>
    bool IsConnected(NodeId node) => true;

    /// <summary>Sends a frame without waiting. The transport takes ownership of the frame.</summary>
    void Send(NodeId to, PeerFrame frame);

    /// <summary>Like <see cref="Send"/>, but uses the direct link even while other frames are relayed.</summary>
    void SendDirectly(NodeId to, PeerFrame frame) => Send(to, frame);

    /// <summary>
    /// Sends the frames for a node through a third node, or directly again if <paramref name="relay"/> is none. It
    /// neither waits nor calls the receiver. Frames on the new path may overtake those on the old one.
    /// </summary>
    void Relay(NodeId to, NodeId relay)
    {
    }

    /// <summary>Returns the node through which traffic to a node passes now, or none if it goes directly.</summary>
    NodeId RelayOf(NodeId node) => NodeId.None;

    /// <summary>
    /// Sets the receiver, once, before the first frame. The receiver may be called on any thread and must return
    /// quickly.
    /// </summary>
    void Receive(IFrameReceiver receiver);
    /// <summary>
    /// Replaces the list of peers. Each node has its candidate addresses ("host:port"), with the most likely first.
    /// </summary>
    void SetPeers(IReadOnlyDictionary<NodeId, IReadOnlyList<string>> peers);
}

public interface IFrameReceiver
{
    void Received(NodeId from, PeerFrame frame);
    /// <summary>Called instead by a transport that can identify the sender's connection.</summary>
    void Received(NodeId from, PeerFrame frame, PeerConnection connection) => Received(from, frame);
    /// <summary>
    /// Called when frames to the node may have been lost, because a connection broke or a queue overflowed.
    /// </summary>
    void Unreachable(NodeId node);
}
