namespace KvStore.Server.Peers;

/// <summary>Limits the memory of the frames that wait in the queues of all peer links. Thread-safe.</summary>
internal sealed class PeerQueueBudget
{
    /// <summary>
    /// The queue limit of one link. It exceeds the data that the four data groups of a new cluster may have in flight
    /// to one node, even if each pooled buffer is twice as large as its frame.
    /// </summary>
    private const long LinkBytesMax = 256 << 20;

    private long _bytes;

    /// <summary>Set before the transport starts.</summary>
    public long LimitBytes { get; set; } = long.MaxValue;

    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>
    /// Whether a link may queue one more frame of any size. Half of the limit is shared by all links. The other half is
    /// divided equally among them, so that a stalled node cannot block the frames for other nodes.
    /// </summary>
    public bool HasRoom(long linkBytes, int links) =>
        linkBytes < LinkBytesMax && (Bytes < LimitBytes / 2 || linkBytes <= LimitBytes / 2 / Math.Max(1, links));

    /// <param name="bytes">The size of a queued buffer, or a negative size after it has left the queue.</param>
    public void Add(long bytes) => Interlocked.Add(ref _bytes, bytes);
}
