using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.Server.Peers;

namespace KvStore.Server.Tests.Transport;

/// <summary>A frame that cannot be sent affects neither its sender nor other frames.</summary>
public sealed class PeerQueueTests
{
    private static readonly NodeId Second = new(2), Third = new(3);

    [Fact]
    public void A_frame_above_the_limit_is_dropped_and_the_connection_stays()
    {
        using var log = new LineLog();
        using var a = new End(1, "cluster", loggers: log);
        using var b = new End(2, "cluster");
        foreach (var end in (End[])[a, b]) end.Start([a, b]);
        a.SendUntilReceived(b);

        a.Transport.Send(Second, End.Frame(1, new byte[PeerFraming.BodyBytesMax]));
        a.Transport.Send(Second, End.Frame(2, []));

        log.Await("was dropped: A peer frame of");
        Assert.Equal(2UL, TakeNumbered(b));
    }

    [Fact]
    public void A_stalled_node_takes_only_its_part_of_the_budget()
    {
        const int LimitBytes = 4 << 20;
        using var a = new End(1, "cluster");
        using var b = new End(2, "cluster");
        using var stalled = new End(3, "cluster");
        var resumed = new TaskCompletionSource();
        a.Transport.Queues.LimitBytes = LimitBytes;
        foreach (var end in (End[])[a, b, stalled]) end.Start([a, b, stalled]);
        a.SendUntilReceived(b);
        a.SendUntilReceived(stalled);
        stalled.Transport.Receive(new Blocked(resumed.Task));

        // Send 50 MB, which is more than the socket buffers hold, so that frames remain in the transport's queue.
        for (var i = 0; i < 200; i++) a.Transport.Send(Third, End.Frame(1, new byte[250_000]));
        var queued = a.Transport.QueuedBytes;
        a.Transport.Send(Second, End.Frame(2, new byte[LimitBytes]));
        resumed.SetResult();

        Assert.InRange(queued, 1, LimitBytes);
        Assert.Equal(Third, a.TakeUnreachable());
        Assert.Equal(2UL, TakeNumbered(b));
        a.Dispose();
        Assert.Equal(0, a.Transport.QueuedBytes);
    }

    /// <summary>
    /// Returns the number of the next frame. Skips the frames with number 0, which <c>SendUntilReceived</c> sent to
    /// wait for the connection.
    /// </summary>
    private static ulong TakeNumbered(End end)
    {
        while (true)
            if (end.Take().Messages[0].GroupId is > 0 and var number) return number;
    }

    private sealed class Blocked(Task resumed) : IFrameReceiver
    {
        public void Received(NodeId from, PeerFrame frame) => resumed.Wait();

        public void Unreachable(NodeId node)
        {
        }
    }
}
