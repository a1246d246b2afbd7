namespace KvStore.Node.Measures;

/// <summary>The metrics that the workers of a node record.</summary>
internal sealed class NodeWorkerMetrics
{
    private long _checkpointWaits, _reclamations, _compressionSavedBytes;

    /// <summary>The time to write and sync each WAL batch.</summary>
    public DurationHistogram LogSyncs { get; } = new();

    public SlowSyncs SlowSyncs { get; } = new();

    /// <summary>The time from commit to apply, for entries with callers on this node.</summary>
    public DurationHistogram Applies { get; } = new();

    /// <summary>How often the WAL has become full, so that writes had to wait for a checkpoint.</summary>
    public long CheckpointWaits => Volatile.Read(ref _checkpointWaits);

    /// <summary>The number of completed compactions of record logs, which reclaim disk space.</summary>
    public long Reclamations => Volatile.Read(ref _reclamations);

    /// <summary>The disk space that the compression of log files has freed.</summary>
    public long CompressionSavedBytes => Volatile.Read(ref _compressionSavedBytes);

    public void CountCompressionSavings(long bytes) => Interlocked.Add(ref _compressionSavedBytes, bytes);

    public void CountCheckpointWait() => Interlocked.Increment(ref _checkpointWaits);

    public void CountReclamation() => Interlocked.Increment(ref _reclamations);
}
