using KvStore.Backup.Files;
using KvStore.Backup.Full;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Catalog;

/// <summary>
/// Deletes old full backups, and then the log segments that only those backups needed. If pruning is interrupted,
/// everything that still looks restorable is restorable, and the next run deletes the rest.
/// </summary>
/// <remarks>
/// A backup is deleted only in favor of newer backups whose checksums were just verified. Backups with a corrupt
/// manifest and backups that a user renamed are neither counted nor deleted. A renamed backup keeps only those log
/// segments that the retention period needs.
/// </remarks>
internal sealed class Pruner(IBackupStorage storage, KvPruneOptions options, DateTimeOffset now, Notices notices)
{
    /// <summary>
    /// The period after a log's last segment in which the log may still be resumed. Pruning keeps a full backup for the
    /// log during this period.
    /// </summary>
    private static readonly TimeSpan LogResumableFor = TimeSpan.FromDays(1);

    private readonly Dictionary<string, bool> _isIntact = [];

    /// <summary>The user's key, if it is known. Without it, an encrypted log keeps a few more segments.</summary>
    public byte[]? UserKey { get; init; }

    /// <returns>The names of the backups and logs that were deleted, or that a dry run would delete.</returns>
    public async Task<List<string>> RunAsync(CancellationToken cancellationToken)
    {
        var catalog = await BackupCatalog.ReadAsync(storage, UserKey, cancellationToken).ConfigureAwait(false);
        catalog.RequireLocation();
        catalog.RequireKnownFormats();
        catalog.WarnOfUnreadable(notices);
        var backups = catalog.Finished.FindAll(backup => !IsRenamed(backup));
        var oldestKept =
            Math.Min(backups.Count - options.KeepCount, backups.FindLastIndex(backup => IsOldEnough(backup.Manifest)));
        if (oldestKept < 0) return [];
        var horizon = backups[oldestKept].Manifest.Started;
        var logs = await LogCatalog.ReadAsync(storage, catalog.Finished, UserKey, cancellationToken)
            .ConfigureAwait(false);
        logs.WarnOfCorruption(notices);

        var retained = oldestKept == 0 && !logs.Windows.Exists(window => IsRenamed(window.Base)) ? []
            : await FindRetainedAsync(logs.Windows, cancellationToken).ConfigureAwait(false);
        var obsolete = await FindObsoleteAsync(backups, oldestKept, retained, cancellationToken).ConfigureAwait(false);
        obsolete.AddRange(await FindAbandonedAsync(catalog, horizon, cancellationToken).ConfigureAwait(false));
        if (!options.DryRun)
            foreach (var folder in obsolete) await folder.DeleteAsync(cancellationToken).ConfigureAwait(false);

        var removed = obsolete.ConvertAll(folder => folder.Name);
        var kept = logs.Windows.FindAll(window =>
            IsRenamed(window.Base) ? retained.Contains(window) : !obsolete.Contains(window.Base.Folder));
        foreach (var (log, last) in logs.Logs)
        {
            // A standby needs the first segments of a log to continue the previous one.
            if (last is { Previous: not null } && last.Started >= horizon) continue;
            var needed = kept.Where(window => window.Log == log).Min(window => (long?)window.First);
            var written = last?.Written ?? BackupFolder.TimeOf(log.Files.Name);
            if (needed is null && (written >= horizon || now - written <= LogResumableFor)) continue;
            if (!options.DryRun)
                await log.DeleteBeforeAsync(needed ?? long.MaxValue, cancellationToken).ConfigureAwait(false);
            if (needed is null) removed.Add(log.Name);
        }
        return removed;
    }

    private static bool IsRenamed(StoredBackup backup) => BackupFolder.TimeOf(backup.Folder.Name) is null;

    private bool IsOldEnough(BackupManifest manifest) => now - manifest.Started >= options.KeepFor;

    /// <summary>
    /// Whether the newer backup supersedes the older backup. If both cover all keyspaces, this holds even if the older
    /// backup contains a keyspace that has since been dropped.
    /// </summary>
    private static bool Replaces(BackupManifest newer, BackupManifest older) =>
        newer.ClusterId == older.ClusterId && !newer.IsBehind(older)
        && (KeyspaceSet.AreComplete(newer.Definitions, older.Definitions)
            || !older.Keyspaces.Except(newer.Keyspaces).Any());

    /// <summary>
    /// Finds the folders of interrupted backups that can no longer be resumed, and the remains of interrupted
    /// deletions. A folder with recent activity is left alone, because it may belong to a running backup that has not
    /// saved its progress file yet or cannot save it.
    /// </summary>
    private async Task<List<BackupFolder>> FindAbandonedAsync(BackupCatalog catalog, DateTimeOffset horizon,
        CancellationToken cancellationToken)
    {
        var (abandoned, recent) = (new List<BackupFolder>(), now - PendingBackup.ResumableFor);
        var stopped = catalog.Unfinished.Where(backup => !PendingBackup.IsRecent(backup.Manifest, now));
        foreach (var folder in stopped.Select(backup => backup.Folder).Concat(catalog.OtherFolders))
        {
            if (BackupFolder.TimeOf(folder.Name) is not { } started || started >= horizon || started >= recent)
                continue;
            var files = await folder.ListAsync(cancellationToken).ConfigureAwait(false);
            if (files.All(file => file.Written < recent)) abandoned.Add(folder);
        }
        return abandoned;
    }

    private async Task<List<BackupFolder>> FindObsoleteAsync(List<StoredBackup> backups, int candidates,
        List<RecoveryWindow> retained, CancellationToken cancellationToken)
    {
        var obsolete = new List<BackupFolder>();
        for (var i = 0; i < candidates; i++)
        {
            var backup = backups[i];
            if (retained.Find(window => window.Base.Folder == backup.Folder) is { } window)
                notices.Inform($"keeping {backup.Folder.Path}: the retention period of {window.Log.Name} needs it");
            else if (!await IsReplacedAsync(backup, backups[(i + 1)..], cancellationToken).ConfigureAwait(false))
                notices.Inform($"keeping {backup.Folder.Path}: too few newer, intact backups of its cluster cover its "
                    + $"keyspaces ({string.Join(',', backup.Manifest.Keyspaces)})");
            else obsolete.Add(backup.Folder);
        }
        return obsolete;
    }

    /// <summary>
    /// Whether enough newer, intact backups supersede the given backup, and at least one of them is as old as the
    /// retention period.
    /// </summary>
    private async Task<bool> IsReplacedAsync(StoredBackup backup, List<StoredBackup> newer,
        CancellationToken cancellationToken)
    {
        var (count, reachesBack) = (0, false);
        foreach (var other in Enumerable.Reverse(newer).Where(other => Replaces(other.Manifest, backup.Manifest)))
        {
            // Verification reads the whole backup, so it is skipped where the result cannot matter.
            if (count >= options.KeepCount && !IsOldEnough(other.Manifest)) continue;
            if (!await IsIntactAsync(other, cancellationToken).ConfigureAwait(false)) continue;
            reachesBack |= IsOldEnough(other.Manifest);
            if (++count >= options.KeepCount && reachesBack) return true;
        }
        return false;
    }

    /// <summary>
    /// Returns the recovery windows that must be kept. For each gapless sequence of log segments, the method keeps the
    /// last intact window that contains the oldest recovery point of the retention period, and all later windows.
    /// </summary>
    private async Task<List<RecoveryWindow>> FindRetainedAsync(List<RecoveryWindow> windows,
        CancellationToken cancellationToken)
    {
        var retained = new List<RecoveryWindow>();
        foreach (var group in windows.GroupBy(window => window.Last))
        {
            var (last, run) = (group.Key, group.ToList());
            var oldest = now.AddSeconds(-Math.Max(options.KeepFor.TotalSeconds, last.PromisedSeconds));
            if (last.Written < oldest && now - last.Written > LogResumableFor) continue;
            var point = Math.Min(oldest.ToUnixTimeSeconds(), last.Until);
            var first = run.FindLastIndex(window => window.From <= point);
            while (first > 0 && !await IsIntactAsync(run[first].Base, cancellationToken).ConfigureAwait(false)) first--;
            retained.AddRange(run.Skip(first));
        }
        return retained;
    }

    private async Task<bool> IsIntactAsync(StoredBackup backup, CancellationToken cancellationToken)
    {
        if (_isIntact.TryGetValue(backup.Folder.Name, out var known)) return known;
        var error = await backup.Folder.FindCorruptionAsync(backup.Manifest, cancellationToken).ConfigureAwait(false);
        if (error is not null) BackupCatalog.WarnOfSkipping(backup.Folder, error, notices);
        return _isIntact[backup.Folder.Name] = error is null;
    }
}
