namespace KvStore.Server.Transport;

/// <summary>Counts the frames that were exchanged with one other node. Thread-safe.</summary>
internal sealed class PeerTraffic
{
    private long _sentBytes, _receivedBytes, _savedBytes, _droppedFrames;

    public long SentBytes => Interlocked.Read(ref _sentBytes);
    public long ReceivedBytes => Interlocked.Read(ref _receivedBytes);

    /// <summary>The bytes by which compression has reduced the outgoing frames.</summary>
    public long SavedBytes => Interlocked.Read(ref _savedBytes);

    /// <summary>The frames that were not sent, because there was no connection or its queue was full.</summary>
    public long DroppedFrames => Interlocked.Read(ref _droppedFrames);

    public void CountSent(int bytes) => Interlocked.Add(ref _sentBytes, bytes);
    public void CountReceived(int bytes) => Interlocked.Add(ref _receivedBytes, bytes);
    public void CountSaved(int bytes) => Interlocked.Add(ref _savedBytes, bytes);
    public void CountDropped() => Interlocked.Increment(ref _droppedFrames);
}
