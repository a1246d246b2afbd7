using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Transport;

/// <summary>
/// What a worker has to say to other nodes: one frame a node and turn, whatever the number of groups, so that the
/// heartbeats of all groups travel as one message.
/// </summary>
internal sealed class OutgoingFrames(ITransport transport)
{
    /// <summary>
    /// A frame with this many bytes of entries, calls and replies takes nothing more, because a frame has a size limit.
    /// In one turn, every group may send 16 MiB to a follower that has come back, and each step of a transaction across
    /// groups may carry 4 MiB.
    /// </summary>
    internal const long EntryBytesMax = 1 << 20;

    /// <summary>In order for each node.</summary>
    private readonly List<Outgoing> _frames = [];

    /// <summary>The frame of this turn for a node.</summary>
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

        /// <summary>Calls and replies are added to the frame directly, so the new ones are counted here.</summary>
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
