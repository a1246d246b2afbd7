using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Catalog;

/// <summary>
/// The logs of a location and their recovery windows. Reading it needs no key. A corrupt segment manifest that the
/// search encounters counts as a gap in its log.
/// </summary>
internal sealed class LogCatalog
{
    private LogCatalog()
    {
    }

    /// <summary>Every log, oldest first, with its last readable segment or null.</summary>
    public List<(LogFolder Log, SegmentManifest? Last)> Logs { get; } = [];

    /// <summary>The recovery windows, ordered by the start of their full backups.</summary>
    public List<RecoveryWindow> Windows { get; private set; } = [];

    /// <summary>
    /// The newest log that has a readable segment, which a continuous backup would resume, or null if there is none.
    /// </summary>
    public (LogFolder Log, SegmentManifest Last)? Newest =>
        Logs.FindLast(log => log.Last is not null) is (var folder, { } last) ? (folder, last) : null;

    /// <summary>Reads the logs without a key.</summary>
    public static Task<LogCatalog> ReadAsync(IBackupStorage storage, IReadOnlyList<StoredBackup> backups,
        CancellationToken cancellationToken) => ReadAsync(storage, backups, userKey: null, cancellationToken);

    /// <param name="storage">The backup location.</param>
    /// <param name="backups">The full backups whose windows are wanted.</param>
    /// <param name="userKey">The user's key. The manifests of logs with another key are redacted.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <exception cref="KvBackupException">A log has a newer format.</exception>
    public static async Task<LogCatalog> ReadAsync(IBackupStorage storage, IReadOnlyList<StoredBackup> backups,
        byte[]? userKey, CancellationToken cancellationToken)
    {
        var catalog = new LogCatalog();
        foreach (var listed in await LogFolder.ListAllAsync(storage, cancellationToken).ConfigureAwait(false))
        {
            // The heartbeat is read first, because a later one could belong to a segment that the listing lacks.
            var heartbeat = await listed.FindHeartbeatAsync(cancellationToken).ConfigureAwait(false);
            var log = listed.WithKey(userKey, KeyMismatch.ReadRedacted);
            var segments = await log.ListSegmentsAsync(cancellationToken).ConfigureAwait(false);
            while (!await catalog.TryAddAsync(log, segments, heartbeat, backups, cancellationToken)
                .ConfigureAwait(false))
                segments.RemoveAll(segment => log.CorruptSegments.ContainsKey(segment.Number));
        }
        catalog.Windows = [.. catalog.Windows.OrderBy(window => window.Base.Manifest.Started)];
        return catalog;
    }

    public void WarnOfCorruption(Notices notices)
    {
        foreach (var error in Logs.SelectMany(log => log.Log.CorruptSegments.Values))
            notices.Warn($"a log has a gap: {error.Message}");
    }

    /// <summary>
    /// Adds a log and its recovery windows. Returns false and adds nothing if the search encounters a segment that was
    /// not yet known to be corrupt.
    /// </summary>
    private async Task<bool> TryAddAsync(LogFolder log, List<(long Number, bool HasFile)> segments,
        LogHeartbeat? heartbeat, IReadOnlyList<StoredBackup> backups, CancellationToken cancellationToken)
    {
        try
        {
            var windows = new List<RecoveryWindow>();
            foreach (var (first, last) in backups.Count == 0 ? [] : ConsecutiveRuns(segments))
            {
                var end = await log.ReadAsync(last, cancellationToken).ConfigureAwait(false);
                var extended = Extend(end);
                foreach (var backup in backups)
                    if (await RecoveryWindow.FindAsync(backup, log, first, end, cancellationToken)
                        .ConfigureAwait(false) is { } window)
                        windows.Add(window with { Last = extended });
            }
            Logs.Add((log, segments is [.., var newest]
                ? Extend(await log.ReadAsync(newest.Number, cancellationToken).ConfigureAwait(false)) : null));
            Windows.AddRange(windows);
            return true;
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            return false;
        }

        SegmentManifest Extend(SegmentManifest segment) => heartbeat?.Extend(segment) ?? segment;
    }

    private static List<(long First, long Last)> ConsecutiveRuns(List<(long Number, bool HasFile)> segments)
    {
        var runs = new List<(long First, long Last)>();
        foreach (var (number, _) in segments.Where(segment => segment.HasFile))
        {
            if (runs is [.., var open] && open.Last == number - 1) runs[^1] = (open.First, number);
            else runs.Add((number, number));
        }
        return runs;
    }
}
