using KvStore.Node.Memory;

namespace KvStore.Node.Watches;

/// <summary>What the queues of all watches of a node may hold together. Thread-safe.</summary>
internal sealed class WatchBudget(int bytesPerWatch, long bytesMax, MemoryPressure memory)
{
    /// <summary>A revision with more events is not gathered while the node has no memory left.</summary>
    private const int RevisionBytesMaxWhenFull = 4 << 20;

    private long _bytes;

    /// <summary>
    /// A queue with so many bytes takes no more events. What is added at once may go beyond it: a revision is never
    /// split.
    /// </summary>
    public int BytesPerWatch { get; } = bytesPerWatch;

    /// <summary>Whether queues that are not empty may grow.</summary>
    public bool HasRoom => Volatile.Read(ref _bytes) < bytesMax;

    /// <summary>
    /// Whether even empty queues take no events. That needs a shortage of memory as well, because an event counts for
    /// every queue that shares it.
    /// </summary>
    public bool IsExhausted => memory.Level >= MemoryLevel.Tight && !HasRoom;

    /// <summary>An estimate of the queued events. It is capped, because shared events count many times.</summary>
    public long Bytes => Math.Min(Volatile.Read(ref _bytes), bytesMax);

    /// <summary>The code makes clients resume the watch.</summary>
    public NodeError Interruption(string cause) =>
        memory.Error($"{cause}; resume the watch") with { Code = NodeErrorCode.Unavailable };

    /// <exception cref="NodeException">The node has no memory for further events of one revision.</exception>
    public void RequireRoomToGather(long gatheredBytes)
    {
        if (gatheredBytes > RevisionBytesMaxWhenFull && memory.Level == MemoryLevel.Full)
            throw new NodeException(Interruption("the events of one revision do not fit"));
    }

    public void Take(int bytes) => Interlocked.Add(ref _bytes, bytes);

    public void Release(int bytes) => Interlocked.Add(ref _bytes, -bytes);
}
