using KvStore.Backup.Catalog;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Restores;

/// <summary>
/// Chooses the full backup and the log segments for a restore from the manifests, and verifies their checksums. It
/// refuses a choice that may not be what the user expects.
/// </summary>
internal sealed class RestoreSourceSelector
{
    /// <summary>
    /// The number of seconds of stored writes that a restore may omit without a warning. In a healthy cluster, the
    /// times up to which the ranges are stored differ by less than this.
    /// </summary>
    private const int OmittedSecondsMax = 10;

    private static readonly TimeSpan ClockSkewMax = TimeSpan.FromMinutes(5);

    private readonly BackupCatalog _backups;
    private readonly LogCatalog _logs;
    private readonly RestoreTarget _target;
    private readonly byte[]? _userKey;
    private readonly Notices _notices;

    /// <summary>The candidates that were skipped, each with its fault.</summary>
    private readonly List<(RestoreCandidate Candidate, KvBackupException Error)> _corrupt = [];

    private RestoreSourceSelector(BackupCatalog backups, LogCatalog logs, RestoreTarget target, byte[]? userKey,
        Notices notices) =>
        (_backups, _logs, _target, _userKey, _notices) = (backups, logs, target, userKey, notices);

    /// <param name="storage">A backup location, or the folder of one backup.</param>
    /// <param name="target">The keys to restore. Backups without their keyspace are not considered.</param>
    /// <param name="at">The recovery point in Unix seconds, or null for the newest data.</param>
    /// <param name="userKey">The user's encryption key.</param>
    /// <param name="now">The current time.</param>
    /// <param name="notices">Receives the warnings.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <exception cref="KvBackupException">
    /// Nothing matches, the user must name a backup, the key is wrong, or a needed file is corrupt.
    /// </exception>
    public static async Task<RestoreSource> SelectAsync(IBackupStorage storage, RestoreTarget target, long? at,
        byte[]? userKey, DateTimeOffset now, Notices notices, CancellationToken cancellationToken)
    {
        var backups = await BackupCatalog.ReadAsync(storage, userKey, cancellationToken).ConfigureAwait(false);
        var newest = backups.RequireNewest();
        backups.WarnOfUnreadable(notices);
        // A backup of all keyspaces is always eligible, because its log also contains the keyspaces that were created
        // later. A backup of format 1 is eligible too, because it does not record whether it covers all keyspaces.
        var eligible = backups.Finished.FindAll(backup =>
            backup.Manifest.Definitions is not { IsComplete: false }
            || backup.Manifest.Keyspaces.Any(target.Includes));
        if (eligible.Count == 0) throw NoKeyspace(newest, target);

        var logs = await LogCatalog.ReadAsync(storage, eligible, userKey, cancellationToken).ConfigureAwait(false);
        logs.WarnOfCorruption(notices);
        var candidates = at is { } point ? Covering(logs, point, target, storage) : NewestFirst(eligible, logs, target);
        if (candidates.Count == 0) throw NoKeyspace(newest, target);

        var selector = new RestoreSourceSelector(backups, logs, target, userKey, notices);
        var source = await selector.ChooseAsync(storage, candidates, at, cancellationToken).ConfigureAwait(false);

        if (at is null) selector.WarnOfOmittedWrites(source);
        if (source.Full.Started > now + ClockSkewMax)
            notices.Warn($"{source.Folder.Path} is dated in the future, so a clock is wrong. This machine's clock "
                + "decides which keys have expired.");
        return source;
    }

    private static KvBackupException NoKeyspace(StoredBackup newest, RestoreTarget target) =>
        new(KvBackupError.NotFound, $"{newest.Folder.Path} has no keyspace '{target.Keyspace}'. "
            + (newest.Manifest.MissingKeyspaces?.Exists(target.Includes) == true
                ? "It is a partial backup, which was taken while the keyspace was unavailable."
                : "If it was dropped, choose an earlier recovery point (kvctl: --at)."));

    /// <summary>
    /// Orders the candidates from newest to oldest. A full backup with its log is preferred to the same backup alone.
    /// </summary>
    private static List<RestoreCandidate> NewestFirst(List<StoredBackup> backups, LogCatalog logs, RestoreTarget target)
    {
        var withLog = logs.Windows.Select(window => new RestoreCandidate(window.Base, window, target.Keyspace));
        var alone = Enumerable.Reverse(backups).Select(backup => new RestoreCandidate(backup, null, target.Keyspace));
        return
        [
            .. withLog.Concat(alone)
                .OrderByDescending(candidate => candidate.Until)
                .ThenByDescending(candidate => candidate.Backup.Manifest.Started)
                .DistinctBy(candidate => candidate.Backup.Folder)
                .Where(candidate => candidate.Keyspaces.Any(target.Includes)),
        ];
    }

    private static List<RestoreCandidate> Covering(LogCatalog logs, long point, RestoreTarget target,
        IBackupStorage storage)
    {
        var all = logs.Windows.ConvertAll(window => window with { Last = window.Last.Of(target.Keyspace) });
        var covering = Enumerable.Reverse(all).Where(window => window.From <= point && point <= window.Until).ToList();
        if (covering.Count > 0)
            return covering.ConvertAll(each => new RestoreCandidate(each.Base, each, target.Keyspace));

        var windows = RecoveryWindow.Merge(all)
            .ConvertAll(window => $"{RecoveryPoints.Format(window.From)} to {RecoveryPoints.Format(window.Until)}");
        throw new KvBackupException(KvBackupError.NotFound,
            $"{storage.PathOf("")} does not cover {RecoveryPoints.Format(point)}: " + (windows.Count > 0
                ? $"it covers {string.Join(", ", windows)}"
                : "it has no continuous backup. Omit the recovery point (kvctl: --at) to restore the newest backup."));
    }

    private async Task<RestoreSource> ChooseAsync(IBackupStorage storage, List<RestoreCandidate> candidates, long? at,
        CancellationToken cancellationToken)
    {
        var permitted = _target.Backup is { } name ? [FindNamed(candidates, name)] : candidates;
        var (chosen, source) = await OpenFirstIntactAsync(permitted, at, cancellationToken).ConfigureAwait(false);
        RequireKeyspace(source);

        var doubts = new RestoreDoubts(_backups, _target, chosen, source);
        doubts.AddOtherClusters(candidates);
        doubts.AddMissingKeyspaces();
        doubts.AddUnsavedDrops();
        if (at is null)
            await doubts.AddNewerDataAsync(storage, _logs, _corrupt, cancellationToken).ConfigureAwait(false);

        var isNamed = _target.Backup is not null || _backups.IsSingleBackup;
        if (doubts.Reasons.Count > 0 && !isNamed)
            throw new KvBackupException(KvBackupError.Failed,
                $"nothing was restored: {string.Join("; ", doubts.Reasons)}. "
                + RestoreCandidate.DescribeChoice([.. candidates.Except(_corrupt.Select(each => each.Candidate))]));

        doubts.Reasons.ForEach(_notices.Warn);
        return source;
    }

    private RestoreCandidate FindNamed(List<RestoreCandidate> candidates, string name)
    {
        foreach (var (folder, error) in _backups.Unreadable)
            if (HasName(folder)) throw error;

        return candidates.Find(candidate => HasName(candidate.Backup.Folder))
            ?? throw new KvBackupException(KvBackupError.NotFound,
                $"no backup named '{name}' has the selected keyspace and recovery point. "
                + RestoreCandidate.DescribeChoice(candidates));

        bool HasName(BackupFolder folder) => folder.Name == name || folder.Path == name;
    }

    private async Task<(RestoreCandidate, RestoreSource)> OpenFirstIntactAsync(List<RestoreCandidate> candidates,
        long? at, CancellationToken cancellationToken)
    {
        for (var i = 0; ; i++)
        {
            var candidate = candidates[i];
            RestoreSource source;
            try
            {
                source = await OpenFullBackupAsync(candidate.Backup.Folder, cancellationToken).ConfigureAwait(false);
            }
            catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt && i + 1 < candidates.Count)
            {
                BackupCatalog.WarnOfSkipping(candidate.Backup.Folder, e, _notices);
                _corrupt.Add((candidate, e));
                continue;
            }

            if (candidate.Window is { } window)
                source = await AddLogAsync(source, window, at, cancellationToken).ConfigureAwait(false);
            return (candidate, source);
        }
    }

    private async Task<RestoreSource> OpenFullBackupAsync(BackupFolder folder, CancellationToken cancellationToken)
    {
        var full = await folder.ReadManifestAsync(_userKey, cancellationToken).ConfigureAwait(false);
        var key = folder.UnwrapKey(full, _userKey);
        if (await folder.FindCorruptionAsync(full, cancellationToken).ConfigureAwait(false) is { } error) throw error;
        var manifests = _backups.Finished.Select(backup => backup.Manifest)
            .Where(other => other.ClusterId == full.ClusterId).Append(full).ToList();
        var logged = _logs.Logs.Where(log => log.Last?.ClusterId == full.ClusterId).Select(log => log.Last!).ToList();
        return new RestoreSource(folder, full, key)
        {
            Revision = manifests.SelectMany(other => other.Ranges).Select(range => range.Revision)
                .Concat(logged.SelectMany(last => last.Ranges).Select(range => range.Through)).Max(),
            EtcdRevisions = EtcdRevisions.Highest(manifests, logged),
            Leases = [.. manifests.SelectMany(other => other.KnownLeases).Distinct()],
            OnlyKeyspace = _target.Keyspace,
        };
    }

    private async Task<RestoreSource> AddLogAsync(RestoreSource source, RecoveryWindow window, long? at,
        CancellationToken cancellationToken)
    {
        var log = window.Log.WithKey(_userKey);
        var key = log.Files.UnwrapKey(window.Last, _userKey);
        // If no recovery point was requested, require every segment up to the last one in the folder, so that a gap is
        // not mistaken for the end of the log.
        var last = at is null
            ? (await log.ListSegmentsAsync(cancellationToken).ConfigureAwait(false)).Select(found => found.Number)
                .Append(window.Last.Number).Max()
            : (await log.SearchAsync(window.First, window.Last, segment => segment.Of(_target.Keyspace).Until >= at,
                cancellationToken).ConfigureAwait(false)).Number;
        // The catalog has read the heartbeat without the key, so its signature is still unverified.
        if (at is not null && window.Last.IsExtended)
            await log.ReadHeartbeatAsync(cancellationToken).ConfigureAwait(false);
        return await (source with { Log = log, LogKey = key }).ThroughAsync(window.First, last, at, cancellationToken)
            .ConfigureAwait(false);
    }

    private void RequireKeyspace(RestoreSource source)
    {
        if (source.KeyspaceNames.Any(_target.Includes)) return;

        var drop = source.Segments.Drops.FindLast(each => _target.Includes(each.Name));
        throw new KvBackupException(KvBackupError.NotFound,
            $"{source.Folder.Path} has no keyspace '{_target.Keyspace}' at the recovery point"
            + (drop is null ? "" : ". It was dropped; choose a recovery point (kvctl: --at) no later than "
                + RecoveryPoints.Format(drop.SavedSecond)));
    }

    private void WarnOfOmittedWrites(RestoreSource source)
    {
        if (source.Last is not { } last || last.Latest - source.Cut.Before <= OmittedSecondsMax) return;
        _notices.Warn($"the writes from {RecoveryPoints.Format(source.Cut.Before)} to "
            + $"{RecoveryPoints.Format(last.Latest)} are not restored, because they may contain parts of transactions: "
            + $"range {last.Ranges.MinBy(range => range.Second)!.Range} is not stored beyond the first of these times");
    }
}
