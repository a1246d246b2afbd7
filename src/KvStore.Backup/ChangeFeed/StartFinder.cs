using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Following;
using KvStore.Backup.Progress;
using KvStore.Backup.Standby;

namespace KvStore.Backup.ChangeFeed;

/// <summary>Finds the start that the options of a change feed request.</summary>
internal sealed class StartFinder(FollowedBackup backup, KvChangeFeedOptions options, Notices notices)
{
    /// <summary>Returns null if the feed needs a first recovery point that the newest log does not have yet.</summary>
    /// <exception cref="KvBackupException">The backup does not have the keyspace, the time or the position.</exception>
    public async Task<ChangeFeedStart?> FindAsync(CancellationToken cancellationToken)
    {
        if (options.ResumeFrom is { } position)
            return await AtPositionAsync(position.Saved, cancellationToken).ConfigureAwait(false);

        var backups = await BackupCatalog.ReadAsync(backup.Storage, backup.UserKey, cancellationToken)
            .ConfigureAwait(false);
        backups.RequireLocation();
        backups.RequireKnownFormats();
        backups.WarnOfUnreadable(notices);
        var logs = await LogCatalog.ReadAsync(backup.Storage, backups.Finished, backup.UserKey, cancellationToken)
            .ConfigureAwait(false);
        logs.WarnOfCorruption(notices);
        BackupSourceCluster.CheckForFollower(backups, logs);

        var windows = logs.Windows.FindAll(window => window.From <= UntilOf(window));
        var newest = windows.FindLast(window => window.Log == logs.Newest?.Log);
        if (options.From is { } from && windows.Count > 0)
            return await AtTimeAsync(from.ToUnixTimeSeconds(), windows, newest, cancellationToken)
                .ConfigureAwait(false);

        return newest is null ? null : await AtStoredStateAsync(newest, cancellationToken).ConfigureAwait(false);
    }

    private async Task<ChangeFeedStart> AtPositionAsync(SavedPosition position, CancellationToken cancellationToken)
    {
        var scope = new ChangeFeedScope(options.Keyspace, position.KeyspaceId, options.Prefix);
        if (scope.Digest != position.ScopeDigest) throw ChangeFeedErrors.OtherScope();

        var (log, seen) = (backup.LogNamed(position.Log), position.Cursor.Seen);
        if (!await log.HasAsync(seen, cancellationToken).ConfigureAwait(false))
        {
            await RequireSameClusterAsync(position, cancellationToken).ConfigureAwait(false);
            await ChangeFeedErrors.ThrowIfPrunedAsync(backup, log, seen, cancellationToken).ConfigureAwait(false);
        }

        var segment = await log.ReadAsync(seen, cancellationToken).ConfigureAwait(false);
        if (SavedPosition.DigestOf(segment) != position.SegmentDigest) throw ChangeFeedErrors.Rewritten(log, seen);

        return new ChangeFeedStart(scope, position.Log, position.Cursor);
    }

    private async Task RequireSameClusterAsync(SavedPosition position, CancellationToken cancellationToken)
    {
        var logs = await LogCatalog.ReadAsync(backup.Storage, [], cancellationToken).ConfigureAwait(false);
        if (logs.Newest is not var (_, last)) throw ChangeFeedErrors.NoContinuousBackup(backup);

        if (SavedPosition.DigestOf(last.ClusterId) != position.ClusterDigest)
            throw ChangeFeedErrors.OtherCluster(backup, last.ClusterId);
    }

    /// <summary>A time after the end of the newest window is valid, because the backup lags.</summary>
    private async Task<ChangeFeedStart> AtTimeAsync(long second, List<RecoveryWindow> windows, RecoveryWindow? newest,
        CancellationToken cancellationToken)
    {
        var window = windows.FindLast(each => each.From <= second && (second <= UntilOf(each) || each == newest))
            ?? throw ChangeFeedErrors.NotCovered(backup, second, RecoveryWindow.Merge(windows));
        var first = await window.Log.SearchAsync(window.First, window.Last, segment => segment.Latest >= second,
            cancellationToken).ConfigureAwait(false);

        // The segment may already have a successor of the keyspace that existed at that time.
        if (first.Definitions?.Dropped.Find(each => each.Name == options.Keyspace && each.Second >= second) is { } drop)
            throw ChangeFeedErrors.Dropped(options.Keyspace, drop);

        var scope = FindScope(first) ?? throw ChangeFeedErrors.NoKeyspace(backup, options.Keyspace, second);
        return new ChangeFeedStart(scope, window.Log.Files.Name, new LogCursor(first.Number, Seen: 0, second))
        {
            FirstSecond = second,
        };
    }

    private async Task<ChangeFeedStart> AtStoredStateAsync(RecoveryWindow window, CancellationToken cancellationToken)
    {
        // Otherwise a consumer that has lost its position at a promotion would load the old state again and again.
        if (await PromotionMarker.FindAsync(backup.Storage, window.Last.ClusterId, cancellationToken)
            .ConfigureAwait(false) is { } promotion)
            throw ChangeFeedErrors.Outdated(backup, promotion);

        var state = await OpenStoredStateAsync(window.Base.Folder, cancellationToken).ConfigureAwait(false);

        // A full backup leaves out a keyspace that is being dropped, although the log still has it.
        var (scope, full) = (FindScope(window.Last), state.Manifest);
        if (scope is null || !(full.Ranges.Exists(scope.IsOwn) || scope.KeyspaceId > full.Definitions?.LastId))
            throw ChangeFeedErrors.NoKeyspace(backup, options.Keyspace, window.Until);

        // The first checkpoint is the window's first recovery point or a later one, because the full backup has
        // writes up to there.
        var first = await window.Log.SearchAsync(window.First, window.Last, scope.IsIn, cancellationToken)
            .ConfigureAwait(false);
        return new ChangeFeedStart(scope, window.Log.Files.Name, new LogCursor(first.Number, Seen: 0, window.From - 1))
        {
            StoredState = state,
        };
    }

    private async Task<FullBackupReader> OpenStoredStateAsync(BackupFolder folder, CancellationToken cancellationToken)
    {
        try
        {
            return await FullBackupReader.OpenAsync(backup, folder.Name, cancellationToken).ConfigureAwait(false);
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            if (await folder.IsPrunedAsync(cancellationToken).ConfigureAwait(false))
                throw ChangeFeedErrors.StoredStatePruned();
            throw;
        }
    }

    private ChangeFeedScope? FindScope(SegmentManifest segment) =>
        segment.Ranges.Find(range => range.Keyspace == options.Keyspace) is { } own
            ? new ChangeFeedScope(own.Keyspace, own.KeyspaceId, options.Prefix) : null;

    private long UntilOf(RecoveryWindow window) => window.Last.Of(options.Keyspace).Until;
}
