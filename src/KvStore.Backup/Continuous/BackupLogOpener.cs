using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Continuous;

/// <summary>Resumes the newest log of a location if that leaves no gap, and otherwise starts a new log.</summary>
internal sealed class BackupLogOpener(IBackupCluster cluster, IBackupStorage storage, byte[]? userKey,
    IReadOnlyList<string>? keyspaces, TimeProvider time, Notices notices)
{
    /// <param name="abandoned">
    /// The last segment of a log that can no longer be restored, or null. Its retention hold is released and placed
    /// again, which makes the nodes' metrics report that nothing is restorable.
    /// </param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <exception cref="KvBackupException">
    /// The key or a keyspace is wrong, or the location belongs to another cluster.
    /// </exception>
    public Task<OpenedLog> OpenAsync(SegmentManifest? abandoned, CancellationToken cancellationToken) =>
        ClusterMapRetry.UseAsync(cluster, time, map => OpenAsync(map, abandoned, cancellationToken), cancellationToken);

    private async Task<OpenedLog> OpenAsync(KvClusterMap map, SegmentManifest? abandoned,
        CancellationToken cancellationToken)
    {
        // A log of all keyspaces can resume without the meta group, because new keyspaces have inherited its hold.
        if (keyspaces is not null)
        {
            var selection = await SelectAsync(map, cancellationToken).ConfigureAwait(false);
            map = selection.Map;
        }

        var ranges = RangeSelection.Of(RangeSelection.WithoutDropping(map), keyspaces);
        var logs = await CheckLocationAsync(map, ranges, cancellationToken).ConfigureAwait(false);
        var run = (ulong)(time.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalMicroseconds;

        if (abandoned is not null)
        {
            await cluster.History.ReleaseInKeyspacesAsync(abandoned.Name, keyspaces ?? [], cancellationToken)
                .ConfigureAwait(false);
            return await BeginAsync(map, abandoned, stopped: null, run, cancellationToken).ConfigureAwait(false);
        }

        if (logs.Newest is not var (newest, last))
            return await BeginAsync(map, previous: null, stopped: null, run, cancellationToken).ConfigureAwait(false);

        var stopped = await ReadStoppedLogAsync(newest, last, map, run, cancellationToken).ConfigureAwait(false);
        RequireSameOptions(stopped, ranges);
        await BackupFormatMarker.EnsureAsync(storage, cancellationToken).ConfigureAwait(false);

        // The log resumes if its segments are intact, and the cluster still has every later write.
        var obstacle = newest.CorruptSegments.Values.FirstOrDefault()?.Message;
        if (stopped.Key is null && userKey is not null) obstacle ??= "it is not encrypted, and the new one is";
        obstacle ??= await TakeOverHoldAsync(stopped, cancellationToken).ConfigureAwait(false);
        if (obstacle is null) return stopped;

        notices.Warn($"{stopped.Folder.Files.Path} ends at {RecoveryPoints.Format(last.Written)}, and a new log begins "
            + $"after a gap: {obstacle}");
        return await BeginAsync(map, last, stopped, run, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Reads the end of a stored log with the user's key. It does not take over the retention hold.</summary>
    private async Task<OpenedLog> ReadStoppedLogAsync(LogFolder stored, SegmentManifest last, KvClusterMap map,
        ulong run, CancellationToken cancellationToken)
    {
        var folder = stored.WithKey(userKey);
        var signed = await folder.ReadAsync(last.Number, cancellationToken).ConfigureAwait(false);
        var extended = await folder.ExtendAsync(signed, cancellationToken).ConfigureAwait(false);

        var key = folder.Files.UnwrapKey(last, userKey);
        var hold = new KvHistoryHold(last.Name, last.Log, run);
        return new OpenedLog(folder, extended, key, hold, map) { Keyspaces = keyspaces };
    }

    private Task<BackupSelection> SelectAsync(KvClusterMap cached, CancellationToken cancellationToken) =>
        BackupSelection.ReadAsync(cluster, cached, keyspaces, cancellationToken);

    private async Task<LogCatalog> CheckLocationAsync(KvClusterMap map, List<KvRangePlace> ranges,
        CancellationToken cancellationToken)
    {
        var root = new BackupFolder(storage, "");
        if (await root.HasAsync(BackupFolder.ManifestName, cancellationToken).ConfigureAwait(false))
            throw BackupLocation.IsSingleBackup(root);
        var backups = await BackupCatalog.ReadAsync(storage, cancellationToken).ConfigureAwait(false);
        backups.RequireKnownFormats();
        backups.WarnOfUnreadable(notices);
        var logs = await LogCatalog.ReadAsync(storage, [], cancellationToken).ConfigureAwait(false);
        if (backups.Finished.Count > 0 || logs.Newest is not null)
            BackupSourceCluster.CheckForContinuousBackup(backups, logs,
                await RangeSurvey.TakeAsync(cluster, map.ClusterId, ranges, SkipReported(map),
                    new KeyspaceDrops(cluster, map), cancellationToken).ConfigureAwait(false));
        return logs;
    }

    /// <summary>
    /// Returns an outage tracker that skips the groups that the cluster map reports as unavailable. The log can then
    /// resume without waiting for those groups, and saves the writes to their ranges later.
    /// </summary>
    private static GroupOutages SkipReported(KvClusterMap map) =>
        new(map, isRequired: group => !GroupOutages.IsReported(map, group));

    /// <summary>
    /// Starts a new log. It inherits the name of the retention hold and the retention period from the previous log.
    /// If that log is still stored, the ranges that have no gap continue where it has stopped.
    /// </summary>
    private async Task<OpenedLog> BeginAsync(KvClusterMap cached, SegmentManifest? previous, OpenedLog? stopped,
        ulong run, CancellationToken cancellationToken)
    {
        var selection = await SelectAsync(cached, cancellationToken).ConfigureAwait(false);
        var (map, ranges) = (selection.Map, selection.Ranges);
        // Check first that every group is reachable. If the start failed at one group, it would leave retention holds
        // on the ranges of the other groups.
        await RangeSurvey.TakeAsync(cluster, map.ClusterId, ranges.DistinctBy(range => range.Group),
            new GroupOutages(map, isRequired: static _ => true), new KeyspaceDrops(cluster, map), cancellationToken)
            .ConfigureAwait(false);
        await BackupFormatMarker.EnsureAsync(storage, cancellationToken).ConfigureAwait(false);
        var definitions = KeyspaceSet.Of(map, ranges, isComplete: keyspaces is null);
        var hold = new KvHistoryHold(previous?.Name ?? RetentionHoldName.Derive(storage), run, run)
        {
            FollowsMoves = true, FollowsKeyspaces = definitions is { IsComplete: true },
            ReplacesLostLog = previous is not null && stopped is null,
            ReadableVersion = BackupFormat.ReadableClusterVersion,
        };
        var (starts, gapless) = (new List<LogRange>(), ranges.Select(range => range.Keyspace).Distinct().ToList());
        var ends = stopped is null ? null : PositionsOf(stopped);
        foreach (var range in ranges)
        {
            if (ends?.Find(saved => saved.Range == range.Id) is { } end
                && await TakeOverHoldAsync(range, end, hold with { PreviousLog = previous!.Log }, cancellationToken)
                    .ConfigureAwait(false) is null)
            {
                starts.Add(end);
                continue;
            }
            gapless.Remove(range.Keyspace);
            var mark = await cluster.History.BeginAsync(range, hold, cancellationToken).ConfigureAwait(false);
            starts.Add(LogPositions.Unwritten(range, definitions) with
            {
                After = mark.Revision, Through = mark.Revision, Second = mark.Second, LatestSecond = mark.LatestSecond,
            });
        }
        var (now, key) = (time.GetUtcNow(), userKey is null ? null : BackupKey.Generate(userKey));
        var origin = new SegmentManifest(BackupFormat.Current, map.ClusterId, hold.Name, hold.Log, now, key?.Wrapped,
            previous?.PromisedSeconds ?? 0, Number: 0, now, starts, new BackupFile("", 0, 0, 0, ""))
        {
            Definitions = definitions,
            Previous = gapless.Count == 0 ? null : new(stopped!.Folder.Files.Name, stopped.Last.Number, gapless),
        };
        return new OpenedLog(new LogFolder(storage, BackupFolder.NameAt(now), userKey), origin, key, hold, map)
        {
            Keyspaces = keyspaces,
        };
    }

    private void RequireSameOptions(OpenedLog log, List<KvRangePlace> ranges)
    {
        var stored = log.Last.Ranges.Select(range => range.Keyspace).Distinct().ToList();
        if (keyspaces is null && log.Last.AllKeyspaces) return;
        if (stored.SequenceEqual(ranges.Select(range => range.Keyspace).Distinct())) return;

        throw new KvBackupException(KvBackupError.InvalidArgument,
            $"{log.Folder.Files.Path} covers the keyspaces {string.Join(',', stored)}. Resume it with the same "
            + "options, or use a new location.");
    }

    /// <returns>The reason why the log cannot be resumed, or null if the cluster has every missing write.</returns>
    private async Task<string?> TakeOverHoldAsync(OpenedLog log, CancellationToken cancellationToken)
    {
        if (PositionsOf(log) is not { } positions) return "the keyspaces of the cluster have changed";
        var drops = new KeyspaceDrops(cluster, log.Map);
        foreach (var (range, saved) in RangeSelection.WithoutDropping(log.Map).Ranges
            .Where(range => !GroupOutages.IsReported(log.Map, range.Group))
            .Join(positions, range => range.Id, saved => saved.Range, (range, saved) => (range, saved)))
        {
            if (await TakeOverHoldAsync(range, saved, log.HoldAfter(log.Last), cancellationToken).ConfigureAwait(false)
                is not { } obstacle)
                continue;
            // A drop that the map does not show yet is no gap. The resumed log records it.
            await drops.RefreshAsync(failure: null, cancellationToken).ConfigureAwait(false);
            if (!drops.Contains(range.Keyspace)) return obstacle;
        }
        return null;
    }

    /// <summary>Ignores warnings, because the first step of a resumed log repeats this call and reports them.</summary>
    private List<LogRange>? PositionsOf(OpenedLog log) =>
        LogLayout.After(log.Last).Follow(log.Map, keyspaces, log.Last, static _ => { })?.Ranges;

    /// <returns>The reason why the range has a gap after its saved writes, or null if it has none.</returns>
    private async Task<string?> TakeOverHoldAsync(KvRangePlace range, LogRange saved, KvHistoryHold hold,
        CancellationToken cancellationToken)
    {
        try
        {
            var mark = await cluster.History.AdvanceAsync(range, hold, new(saved.Through, 0), cancellationToken)
                .ConfigureAwait(false);
            // Check that the cluster still has the writes after the end of the log. The read fails if the log has lost
            // its last files, because the retention hold has then advanced beyond the remaining segments.
            await cluster.History.ReadAsync(range, saved.Through, mark.Revision, cancellationToken)
                .AnyAsync(cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (KvException e) when (e is KvNotFoundException or KvCompactedException or KvFutureRevisionException)
        {
            return e.Message;
        }
    }
}
