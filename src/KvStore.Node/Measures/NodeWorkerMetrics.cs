namespace KvStore.Node.Measures;

/// <summary>The metrics that the workers of a node record.</summary>
internal sealed class NodeWorkerMetrics
{
    /// <summary>The time to write and sync each WAL batch.</summary>
    public DurationHistogram LogSyncs { get; } = new();

    public SlowSyncs SlowSyncs { get; } = new();

    /// <summary>The time from commit to apply, for entries with callers on this node.</summary>
    public DurationHistogram Applies { get; } = new();
}
