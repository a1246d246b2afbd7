using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Catalog;

/// <summary>The moments that one full backup and the segments after it bring back.</summary>
/// <param name="Folder">The full backup's.</param>
/// <param name="Full">Its manifest.</param>
/// <param name="Log">The log that was kept while it was taken.</param>
/// <param name="First">The first segment that is needed.</param>
/// <param name="Last">The last one before the log's end, or before a gap.</param>
/// <param name="From">The first moment: after all writes that the full backup has.</param>
internal sealed record RecoveryWindow(BackupFolder Folder, BackupManifest Full, LogFolder Log, long First,
    LogSegment Last,
    long From)
{
    /// <summary>The last moment. Before <see cref="From"/> while the log has only just reached the backup.</summary>
    public long Until => Last.Until;

    /// <summary>All that a storage has, the one with the oldest full backup first. Needs no key.</summary>
    public static async Task<List<RecoveryWindow>> InAsync(IBackupStorage storage, CancellationToken cancellationToken)
    {
        var stretches = new List<(LogFolder Log, long First, LogSegment Last)>();
        foreach (var log in await LogFolder.InAsync(storage, null, cancellationToken).ConfigureAwait(false))
            foreach (var (first, last) in await log.StretchesAsync(cancellationToken).ConfigureAwait(false))
                stretches.Add((log, first, await log.ReadAsync(last, cancellationToken).ConfigureAwait(false)));
        var spans = new List<RecoveryWindow>();
        if (stretches.Count == 0) return spans;
        foreach (var folder in await BackupFolder.InAsync(storage, cancellationToken).ConfigureAwait(false))
        {
            if (!await folder.IsWholeAsync(cancellationToken).ConfigureAwait(false)) continue;
            var full = await folder.ReadManifestAsync(null, cancellationToken).ConfigureAwait(false);
            foreach (var (log, first, last) in stretches)
                if (await OfAsync(folder, full, log, first, last, cancellationToken).ConfigureAwait(false) is { } span)
                    spans.Add(span);
        }
        return spans;
    }

    /// <summary>Of spans that end together the longest, and none that is empty.</summary>
    public static List<RecoveryWindow> Longest(IEnumerable<RecoveryWindow> spans) =>
        [.. spans.Where(span => span.From <= span.Until).OrderBy(span => span.From)
            .DistinctBy(span => (span.Log.Name, span.Last.Number))];

    private static async Task<RecoveryWindow?> OfAsync(BackupFolder folder, BackupManifest full, LogFolder log,
        long first,
        LogSegment last, CancellationToken cancellationToken)
    {
        // Revisions alone do not tell: a cluster that is founded anew with the same settings has the same id.
        if (full.ClusterId != last.ClusterId || full.Started < last.Started
            || !full.Ranges.Select(range => range.Range).SequenceEqual(last.Ranges.Select(range => range.Range))
            || !HasReached(last))
            return null;
        var needed = (await log.SearchAsync(first, last.Number, IsNeeded, cancellationToken).ConfigureAwait(false))!;
        if (Pairs(needed).Any(pair => pair.Log.After > pair.Full.Revision)) return null;
        var reached =
            (await log.SearchAsync(needed.Number, last.Number, HasReached, cancellationToken).ConfigureAwait(false))!;
        return new RecoveryWindow(folder, full, log, needed.Number, last,
            reached.Ranges.Max(range => range.Second) + 1);

        IEnumerable<(LogRange Log, BackupRange Full)> Pairs(LogSegment segment) => segment.Ranges.Zip(full.Ranges);

        bool IsNeeded(LogSegment segment) =>
            segment.Written >= full.Started || Pairs(segment).Any(pair => pair.Log.Through > pair.Full.Revision);

        bool HasReached(LogSegment segment) => segment.Written >= full.Started && segment.Written >= full.Finished
            && Pairs(segment).All(pair => pair.Log.Through >= pair.Full.Revision && pair.Log.Second > 0);
    }
}
