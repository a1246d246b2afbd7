using System.Net.Sockets;

namespace KvStore.Server.Peers;

/// <summary>Counts the frames that were exchanged with one other node. Thread-safe.</summary>
internal sealed class PeerTraffic
{
    private long _sentBytes, _receivedBytes, _savedBytes, _droppedFrames, _receiveTicks;

    /// <summary>The newest outgoing connection, for its TCP statistics. It may have been closed.</summary>
    public Socket? Connection { get; set; }

    public long SentBytes => Interlocked.Read(ref _sentBytes);
    public long ReceivedBytes => Interlocked.Read(ref _receivedBytes);

    /// <summary>The bytes by which compression has reduced the outgoing frames.</summary>
    public long SavedBytes => Interlocked.Read(ref _savedBytes);

    /// <summary>The frames that were not sent, because there was no connection or its queue was full.</summary>
    public long DroppedFrames => Interlocked.Read(ref _droppedFrames);

    /// <summary>The time spent on received frames, including the work that their thread has run inline.</summary>
    public TimeSpan ReceiveTime => new(Interlocked.Read(ref _receiveTicks));

    public void AddReceiveTime(TimeSpan time) => Interlocked.Add(ref _receiveTicks, time.Ticks);

    public void CountSent(int bytes) => Interlocked.Add(ref _sentBytes, bytes);
    public void CountReceived(int bytes) => Interlocked.Add(ref _receivedBytes, bytes);
    public void CountSaved(int bytes) => Interlocked.Add(ref _savedBytes, bytes);
    public void CountDropped() => Interlocked.Increment(ref _droppedFrames);
}
