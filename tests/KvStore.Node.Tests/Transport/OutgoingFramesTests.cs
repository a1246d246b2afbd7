using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Tests.Transport;

public sealed class OutgoingFramesTests : ITransport
{
    private static readonly NodeId One = new(1), Two = new(2);

    private readonly List<(NodeId To, PeerFrame Frame)> _sent = [];
    private readonly OutgoingFrames _frames;

    public OutgoingFramesTests() => _frames = new OutgoingFrames(this);

    /// <summary>
    /// Simulates four groups that each send 16 MiB to a node that has reconnected. Sending all of it in one frame would
    /// exceed the frame size limit and stop the leader.
    /// </summary>
    [Fact]
    public void No_frame_grows_far_beyond_its_limit_and_messages_keep_their_order()
    {
        for (ulong i = 0; i < 64; i++) _frames.Add(One, Message(i, 1 << 20));
        _frames.Send();
        Assert.All(_sent, sent => Assert.InRange(sent.Frame.CalculateSize(), 1, 2 * OutgoingFrames.EntryBytesMax));
        Assert.Equal(Enumerable.Range(0, 64).Select(i => (ulong)i), IndexesTo(One));
    }

    [Fact]
    public void Large_calls_and_replies_are_spread_over_frames()
    {
        var large = UnsafeByteOperations.UnsafeWrap(new byte[OutgoingFrames.EntryBytesMax]);
        for (var i = 0; i < 3; i++)
        {
            _frames.To(One).Calls.Add(new GroupCall { Command = new() { PreparePart = new() { Truths = large } } });
            _frames.To(Two).Replies.Add(new GroupCallReply { Response = large });
        }
        _frames.Send();
        Assert.Equal([1, 1, 1, 1, 1, 1], _sent.Select(sent => sent.Frame.Calls.Count + sent.Frame.Replies.Count));
    }

    [Fact]
    public void What_a_turn_says_to_a_node_leaves_in_one_frame()
    {
        _frames.Add(One, Message(1));
        _frames.Add(Two, Message(2));
        _frames.Add(One, Message(3));
        _frames.Send();
        _frames.Send();
        Assert.Equal([1, 3], IndexesTo(One));
        Assert.Equal([2], IndexesTo(Two));
        Assert.Equal(2, _sent.Count);
    }

    void ITransport.Send(NodeId to, PeerFrame frame) => _sent.Add((to, frame));

    void ITransport.Receive(IFrameReceiver receiver) => throw new NotSupportedException();

    void ITransport.SetPeers(IReadOnlyDictionary<NodeId, IReadOnlyList<string>> peers) =>
        throw new NotSupportedException();

    private IEnumerable<ulong> IndexesTo(NodeId node) =>
        _sent.Where(sent => sent.To == node).SelectMany(sent => sent.Frame.Messages).Select(message => message.Index);

    private static GroupMessage Message(ulong index, int bytes = 10) =>
        new()
        {
            Index = index, Entries = { new LogEntry { Payload = UnsafeByteOperations.UnsafeWrap(new byte[bytes]) } },
        };
}
