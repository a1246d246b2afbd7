using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Transport;

/// <summary>
/// Collects a worker's messages to other nodes into one frame per node and iteration, regardless of the number of
/// groups. The heartbeats of all groups thus travel as one message.
/// </summary>
internal sealed class OutgoingFrames(ITransport transport)
{
    /// <summary>
    /// A frame is full once it has this many bytes of entries, calls and replies, which keeps it below the frame size
    /// limit. In one iteration, every group may send 16 MiB to a follower that is catching up, and each step of a
    /// transaction across groups may carry 4 MiB.
    /// </summary>
    internal const long EntryBytesMax = 1 << 20;

    /// <summary>The pending frames. The frames for each node are in sending order.</summary>
    private readonly List<Outgoing> _frames = [];

    /// <summary>Returns the current iteration's frame for a node.</summary>
    public PeerFrame To(NodeId node) => Of(node).Frame;

    public void Add(NodeId node, GroupMessage message) => Of(node).Add(message);

    public void Send()
    {
        foreach (var outgoing in _frames) transport.Send(outgoing.Node, outgoing.Frame);
        _frames.Clear();
    }

    private Outgoing Of(NodeId node)
    {
        for (var i = _frames.Count - 1; i >= 0; i--)
        {
            if (_frames[i].Node != node) continue;
            if (_frames[i].IsFull()) break;
            return _frames[i];
        }
        var outgoing = new Outgoing(node);
        _frames.Add(outgoing);
        return outgoing;
    }

    private sealed class Outgoing(NodeId node)
    {
        private long _bytes;
        private int _callsCounted, _repliesCounted;

        public NodeId Node => node;
        public PeerFrame Frame { get; } = new();

        /// <summary>
        /// Whether the frame is full. Calls and replies are added to the frame directly, so this method first counts
        /// the new ones.
        /// </summary>
        public bool IsFull()
        {
            while (_callsCounted < Frame.Calls.Count) _bytes += Frame.Calls[_callsCounted++].CalculateSize();
            while (_repliesCounted < Frame.Replies.Count) _bytes += Frame.Replies[_repliesCounted++].CalculateSize();
            return _bytes >= EntryBytesMax;
        }

        public void Add(GroupMessage message)
        {
            Frame.Messages.Add(message);
            foreach (var entry in message.Entries) _bytes += entry.Payload.Length;
        }
    }
}
