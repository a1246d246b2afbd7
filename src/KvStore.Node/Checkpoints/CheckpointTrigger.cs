namespace KvStore.Node.Checkpoints;

/// <summary>
/// Decides when a replica is due for a checkpoint. A restart replays the log after the last checkpoint, and each record
/// takes time. Many small records therefore trigger an extra checkpoint before the byte limit is reached.
/// </summary>
/// <param name="writtenRecords">The number of records that the store had written at the last checkpoint.</param>
/// <param name="stateBytes">The size of the state in that checkpoint.</param>
internal sealed class CheckpointTrigger(long writtenRecords, int stateBytes)
{
    /// <summary>
    /// The smallest number of written records that triggers a checkpoint. A restart replays this many records in about
    /// half a second.
    /// </summary>
    internal const long RecordsMin = 128 << 10;

    /// <summary>
    /// These constants determine how many written records trigger a checkpoint. The threshold is the larger of two
    /// values: the configured checkpoint interval in bytes divided by <c>LogBytesPerRecord</c>, and the size of the
    /// group state (which each checkpoint rewrites) divided by <c>StateBytesPerRecord</c>.
    /// </summary>
    private const int LogBytesPerRecord = 512, StateBytesPerRecord = 64;

    /// <summary>The size of the entries that were applied since the last checkpoint that truncated the log.</summary>
    public long LogBytes { get; set; }

    public bool AreRecordsDue(long logBytesMax, long nowWrittenRecords) => nowWrittenRecords - writtenRecords
        >= Math.Max(RecordsMin, Math.Max(logBytesMax / LogBytesPerRecord, stateBytes / StateBytesPerRecord));
}
