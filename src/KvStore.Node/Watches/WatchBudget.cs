using KvStore.Node.Memory;

namespace KvStore.Node.Watches;

/// <summary>The memory budget that the queues of all watches of a node share. Thread-safe.</summary>
internal sealed class WatchBudget(int bytesPerWatch, long bytesMax, MemoryPressure memory)
{
    /// <summary>
    /// While the node has no memory left, a watch fails if the events of one revision exceed this size.
    /// </summary>
    private const int RevisionBytesMaxWhenFull = 4 << 20;

    private long _bytes;

    /// <summary>
    /// A queue of this size accepts no more events. A single batch may exceed the limit, because a revision is never
    /// split.
    /// </summary>
    public int BytesPerWatch { get; } = bytesPerWatch;

    /// <summary>
    /// Whether watch queues that already contain events may accept more. Events that have left a queue still count
    /// against the budget until their stream can send them.
    /// </summary>
    public bool HasRoom => Volatile.Read(ref _bytes) + memory.UnsentBytes < bytesMax;

    /// <summary>
    /// Whether even empty queues must refuse events. That is the case only if the budget is used up and the node is
    /// really short of memory. The budget alone overestimates memory, because it counts a shared event once per queue.
    /// </summary>
    public bool IsExhausted => memory.Level >= MemoryLevel.Tight && !HasRoom;

    /// <summary>
    /// The estimated size of the queued events. It is capped at the budget, because a shared event is counted once per
    /// queue.
    /// </summary>
    public long Bytes => Math.Min(Volatile.Read(ref _bytes), bytesMax);

    /// <summary>Returns an error with the code Unavailable, which makes clients resume the watch.</summary>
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
