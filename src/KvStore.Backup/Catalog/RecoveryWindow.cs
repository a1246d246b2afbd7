using KvStore.Backup.Continuous;
using KvStore.Backup.Files;

namespace KvStore.Backup.Catalog;

/// <summary>The recovery points that one full backup and the log segments after it can restore.</summary>
/// <param name="Base">The full backup.</param>
/// <param name="Log">The log that was running while the full backup was taken.</param>
/// <param name="First">The number of the first segment that a restore needs.</param>
/// <param name="Last">The last segment before the end of the log or a gap.</param>
/// <param name="From">The first recovery point, which is after all writes in the full backup.</param>
internal sealed record RecoveryWindow(StoredBackup Base, LogFolder Log, long First, SegmentManifest Last, long From)
{
    /// <summary>
    /// Redacted manifests do not show which ranges replace each other. So that pruning without the key keeps every
    /// needed segment, their window also takes the segments of this period before the full backup.
    /// </summary>
    private static readonly TimeSpan RedactedMargin = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The last recovery point. Just after the full backup finishes, this value is still earlier than
    /// <see cref="From"/>, which means that the window is empty.
    /// </summary>
    public long Until => Last.Until;

    /// <summary>Drops empty windows, and keeps the longest of the windows that end with the same segment.</summary>
    public static List<RecoveryWindow> Merge(IEnumerable<RecoveryWindow> windows) =>
        [.. windows.Where(window => window.From <= window.Until).OrderBy(window => window.From)
            .DistinctBy(window => (window.Log.Name, window.Last.Number))];

    /// <summary>Whether the log, up to this segment, contains every write that the full backup contains.</summary>
    public static bool HasReached(SegmentManifest segment, BackupManifest full) =>
        segment.Written >= full.Started && segment.Written >= full.Finished
        && !(segment.Definitions?.LastId < full.Definitions?.LastId)
        && Pairs(segment, full).All(pair => pair.Log.Through >= pair.Full.Revision && pair.Log.Second > 0);

    /// <summary>
    /// Returns the recovery window of a full backup and the consecutive segments from first to last, or null if those
    /// segments do not continue the backup.
    /// </summary>
    public static async Task<RecoveryWindow?> FindAsync(StoredBackup backup, LogFolder log, long first,
        SegmentManifest last,
        CancellationToken cancellationToken)
    {
        var full = backup.Manifest;
        // Compare the start times as well as the cluster ids and revisions, because a cluster that is rebuilt with the
        // same settings has the same id.
        if (full.ClusterId != last.ClusterId || full.Started < last.Started || !HasReached(last, full)) return null;
        var margin = (full.Ciphertext ?? last.Ciphertext) is null ? TimeSpan.Zero : RedactedMargin;
        var needed = await log.SearchAsync(first, last, IsNeeded, cancellationToken).ConfigureAwait(false);
        if (!needed.Continues(full.Definitions, full.Ranges)
            || Pairs(needed, full).Any(pair => pair.Log.After > pair.Full.Revision))
            return null;
        // Do not combine a format 1 backup with a log that has user-created keyspaces. Format 1 has no keyspace ids, so
        // it cannot distinguish a keyspace from a later keyspace with the same name.
        if (full.Definitions is null && needed.Ranges.Exists(range => range.KeyspaceId != 0)) return null;
        var reached =
            await log.SearchAsync(needed.Number, last, segment => HasReached(segment, full), cancellationToken)
                .ConfigureAwait(false);
        return KeyspaceSet.AreComplete(reached.Definitions, full.Definitions)
            || RangeLayouts.AreComparable(reached.Ranges, full.Ranges)
            ? new RecoveryWindow(backup, log, needed.Number, last, reached.Latest + 1) : null;

        bool IsNeeded(SegmentManifest segment) =>
            full.Started - segment.Written <= margin || segment.Definitions?.LastId > full.Definitions?.LastId
            || Pairs(segment, full).Any(pair => pair.Log.Through > pair.Full.Revision);
    }

    private static IEnumerable<(LogRange Log, BackupRange Full)> Pairs(SegmentManifest segment, BackupManifest full) =>
        RangeLayouts.Overlaps(segment.Ranges, full.Ranges);
}
