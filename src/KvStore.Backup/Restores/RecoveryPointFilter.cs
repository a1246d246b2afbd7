using KvStore.Backup.Continuous;

namespace KvStore.Backup.Restores;

/// <summary>Selects the logged writes that a restore applies to its full backup.</summary>
/// <remarks>
/// Selecting writes by timestamp gives a consistent result regardless of clock skew. All writes of a transaction have
/// the same timestamp, so a transaction is either included or left out as a whole. That timestamp is not earlier than
/// that of any write that the transaction read or overwrote, so everything that it depends on is included too. This
/// requires that every range has stored all its writes before the chosen second. The snapshot of a full backup is
/// consistent in the same way, and so is the snapshot combined with the selected writes.
/// </remarks>
/// <param name="Before">Writes with this Unix second or a later one are left out.</param>
internal readonly record struct RecoveryPointFilter(long Before)
{
    public static readonly RecoveryPointFilter Everything = new(long.MaxValue);

    public static readonly RecoveryPointFilter Nothing = new(long.MinValue);

    public bool Includes(long second) => second < Before;

    /// <summary>
    /// Returns the filter that restores the newest consistent data. Ranges are stored up to different times, so the
    /// filter stops at the time up to which all ranges are stored. It includes the later writes too if none of them may
    /// belong to a transaction across ranges.
    /// </summary>
    /// <param name="ranges">The ranges of the last segment.</param>
    public static RecoveryPointFilter Newest(IReadOnlyList<LogRange> ranges)
    {
        var complete = new RecoveryPointFilter(ranges.Min(range => range.Second));
        return ranges.All(range => complete.Includes(range.TransactionSecond)) ? Everything : complete;
    }
}
