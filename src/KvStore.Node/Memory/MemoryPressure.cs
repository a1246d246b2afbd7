using KvStore.Raft;

namespace KvStore.Node.Memory;

/// <summary>Publishes a node's memory level to everything that must allocate less. Thread-safe.</summary>
internal sealed class MemoryPressure(NodeId node)
{
    private volatile MemoryLevel _level;
    private volatile int _deletableKeys;

    public MemoryLevel Level { get => _level; set => _level = value; }

    /// <inheritdoc cref="LargeDeletions.KeysFor"/>
    public int DeletableKeys { get => _deletableKeys; set => _deletableKeys = value; }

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
