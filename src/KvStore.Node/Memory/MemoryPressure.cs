using KvStore.Raft;

namespace KvStore.Node.Memory;

/// <summary>Publishes a node's memory level to the components that must react to a shortage. Thread-safe.</summary>
internal sealed class MemoryPressure(NodeId node)
{
    private volatile MemoryLevel _level;
    private long _freeBytes = long.MaxValue;

    public MemoryLevel Level { get => _level; set => _level = value; }

    /// <summary>How much more the process may allocate before it is <see cref="MemoryLevel.Full"/>.</summary>
    public long FreeBytes { get => Volatile.Read(ref _freeBytes); set => Volatile.Write(ref _freeBytes, value); }

    /// <param name="node">The node that is short of memory.</param>
    /// <param name="consequence">What is refused, and what the caller can do.</param>
    public static NodeError Error(NodeId node, string consequence) =>
        new(NodeErrorCode.ResourceExhausted, $"node {node} is short of memory: {consequence}")
        {
            Reason = NodeErrorReason.MemoryFull, RetryAfter = TimeSpan.FromSeconds(1),
        };

    /// <inheritdoc cref="Error(NodeId, string)"/>
    public NodeError Error(string consequence) => Error(node, consequence);
}
