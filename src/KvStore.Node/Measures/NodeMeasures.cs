namespace KvStore.Node.Measures;

/// <summary>What the workers of a node count for monitoring.</summary>
internal sealed class NodeMeasures
{
    /// <summary>Batches of the log, each until it was synced.</summary>
    public DurationCounts LogSyncs { get; } = new();

    public SlowSyncs SlowSyncs { get; } = new();

    /// <summary>Entries of this node's callers, from their commit until they were applied.</summary>
    public DurationCounts Applies { get; } = new();
}
