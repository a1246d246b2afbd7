namespace KvStore.Node.Checkpoints;

/// <summary>
/// Decides when a replica is due for a checkpoint. A start replays the log behind the last one, which takes time for
/// each record, so many small records trigger it before their bytes would.
/// </summary>
/// <param name="writtenRecords">The records that the store has written so far.</param>
/// <param name="stateBytes">The size of the state in the last checkpoint.</param>
internal sealed class CheckpointTrigger(long writtenRecords, int stateBytes)
{
    /// <summary>A start replays this many records in about half a second.</summary>
    internal const long RecordsMin = 128 << 10;

    /// <summary>A longer configured interval, and a large state that each checkpoint rewrites, allow more.</summary>
    private const int LogBytesPerRecord = 512, StateBytesPerRecord = 64;

    private long _logBytes;

    public void Applied(int entryBytes) => _logBytes += entryBytes;

    public bool IsDue(long logBytesMax, long nowWrittenRecords) => _logBytes >= logBytesMax
        || nowWrittenRecords - writtenRecords
            >= Math.Max(RecordsMin, Math.Max(logBytesMax / LogBytesPerRecord, stateBytes / StateBytesPerRecord));
}
