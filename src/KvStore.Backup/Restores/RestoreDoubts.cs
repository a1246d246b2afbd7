using KvStore.Backup.Catalog;
using KvStore.Backup.Files;
using KvStore.Backup.Standby;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Restores;

/// <summary>
/// Collects the reasons why a source may not be what the user expects: it lacks keyspaces or writes, or may belong to
/// another cluster. Any such reason stops a restore, unless the user has named the backup.
/// </summary>
/// <param name="backups">All full backups of the location.</param>
/// <param name="target">The keys to restore.</param>
/// <param name="chosen">The newest intact candidate.</param>
/// <param name="source">The verified files of that candidate.</param>
internal sealed class RestoreDoubts(BackupCatalog backups, RestoreTarget target, RestoreCandidate chosen,
    RestoreSource source)
{
    private readonly BackupManifest _full = source.Full;

    public List<string> Reasons { get; } = [];

    private IEnumerable<StoredBackup> OfSameCluster =>
        backups.Finished.Where(backup => backup.Manifest.ClusterId == _full.ClusterId);

    /// <summary>A cluster's own backup is never foreign, and it replaces the backups of its predecessors.</summary>
    public void AddOtherClusters(List<RestoreCandidate> candidates)
    {
        if (_full.ClusterId == target.ClusterId) return;

        var others = candidates.Select(candidate => candidate.ClusterId)
            .Except([_full.ClusterId, .. _full.PredecessorIds ?? []]).ToList();
        if (others.Count > 0)
            Reasons.Add($"{source.Folder.Path} belongs to the cluster {_full.ClusterId}, but the location also holds "
                + $"backups of other clusters ({string.Join(", ", others)})");
    }

    /// <summary>A selection of keyspaces is doubtful only if the cluster's other backups have more.</summary>
    public void AddMissingKeyspaces()
    {
        if (!target.IsWholeCluster) return;

        if (_full.MissingKeyspaces is { } missing)
        {
            Reasons.Add($"{source.Folder.Path} is a partial backup: it lacks the keyspaces that were unavailable "
                + $"({string.Join(',', missing)})");
            return;
        }

        var omitted = OfSameCluster.SelectMany(other => other.Manifest.Keyspaces).Except(source.KeyspaceNames).ToList();
        if (_full.Definitions is not { IsComplete: true } && omitted.Count > 0)
            Reasons.Add($"{source.Folder.Path} is a partial backup: it lacks the keyspaces "
                + $"{string.Join(',', omitted)}, which other backups have");
    }

    public void AddUnsavedDrops()
    {
        foreach (var drop in source.Segments.Drops)
            if (target.Includes(drop.Name) && drop.SavedSecond < source.At && source.At <= drop.Second)
                Reasons.Add($"the keyspace '{drop.Name}' lacks its writes from "
                    + $"{RecoveryPoints.Format(drop.SavedSecond)} on, because it was dropped before they were saved");
    }

    /// <summary>Adds each sign of newer data, for a restore without a recovery point.</summary>
    /// <param name="storage">The location.</param>
    /// <param name="logs">Its logs.</param>
    /// <param name="corrupt">The candidates that were skipped, each with its fault.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public async Task AddNewerDataAsync(IBackupStorage storage, LogCatalog logs,
        List<(RestoreCandidate Candidate, KvBackupException Error)> corrupt, CancellationToken cancellationToken)
    {
        foreach (var (candidate, error) in corrupt)
            if (candidate.Until > chosen.Until) AddCorrupt(error);
        await AddUnreadableAsync(cancellationToken).ConfigureAwait(false);

        AddNewerPartialBackup();
        AddHigherRevisions();
        AddLaterLogs(logs);

        if (target.IsWholeCluster)
            await PromotionMarker.WarnAsync(storage, _full.ClusterId, "Its later writes are not restored",
                Reasons.Add, cancellationToken).ConfigureAwait(false);
    }

    private void AddCorrupt(KvBackupException error) =>
        Reasons.Add($"a backup that may have newer data is unusable: {error.Message}");

    /// <summary>Only its name tells the age of a backup whose manifest is corrupt, lost or not yet copied.</summary>
    private async Task AddUnreadableAsync(CancellationToken cancellationToken)
    {
        var unreadable = backups.Unreadable.Select(each => each.Folder).Where(folder => !IsOlder(folder));
        var withoutManifest = backups.OtherFolders.Where(folder => BackupFolder.TimeOf(folder.Name) > chosen.Until);

        foreach (var folder in unreadable.Concat(withoutManifest))
        {
            var files = (await folder.ListAsync(cancellationToken).ConfigureAwait(false))
                .Select(file => file.Name).ToList();
            var wasFinished = files.Contains(BackupFolder.ManifestName)
                || (files.Exists(IsDataFile) && !files.Contains(BackupFolder.ProgressName));
            if (!wasFinished) continue;

            try
            {
                // A running backup may have finished while the catalog was being read.
                await folder.ReadManifestAsync(userKey: null, cancellationToken).ConfigureAwait(false);
            }
            catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
            {
                AddCorrupt(e);
            }
        }

        bool IsOlder(BackupFolder folder) => BackupFolder.TimeOf(folder.Name) <= chosen.Until;

        static bool IsDataFile(string name) => name.EndsWith(BackupFormat.LinesExtension, StringComparison.Ordinal);
    }

    private void AddNewerPartialBackup()
    {
        if (target.Keyspace is not { } keyspace) return;

        var partial = OfSameCluster.LastOrDefault(other =>
            other.Manifest.Started > chosen.Until && other.Manifest.MissingKeyspaces?.Contains(keyspace) == true);
        if (partial is not null)
            Reasons.Add($"the newer {partial.Folder.Path} is a partial backup: it lacks the keyspace '{keyspace}', "
                + "which was unavailable");
    }

    /// <summary>The revisions of an etcd keyspace prove nothing, because a migration can lower them.</summary>
    private void AddHigherRevisions()
    {
        var comparable = _full with
        {
            Ranges = _full.Ranges.FindAll(range => _full.Definitions?.IsEtcd(range.Keyspace) != true),
        };

        var ahead = OfSameCluster.LastOrDefault(other =>
            other.Manifest.Finished < _full.Started && comparable.IsBehind(other.Manifest));
        if (ahead is not null)
            Reasons.Add($"the earlier backup {ahead.Folder.Path} has higher revisions than {source.Folder.Path}, so "
                + "the cluster was rebuilt in between, or a clock was wrong");
    }

    /// <exception cref="KvBackupException">The source has no log, and a later log has a corrupt segment.</exception>
    private void AddLaterLogs(LogCatalog logs)
    {
        var newest = source.Segments.Last?.Written ?? _full.Finished;
        foreach (var (log, last) in logs.Logs)
        {
            if (log.Name == source.Log?.Name || last?.Written <= newest) continue;
            if (last is not null && !last.Ranges.Exists(range => target.Includes(range.Keyspace))) continue;

            if (log.CorruptSegments.Values.FirstOrDefault() is { } corruption)
            {
                if (source.Log is null) throw corruption;
                if (string.CompareOrdinal(log.Name, source.Log.Name) > 0) AddCorrupt(corruption);
            }

            if (last?.Of(target.Keyspace).Until > newest?.ToUnixTimeSeconds())
                Reasons.Add($"{log.Files.Path} continues until {RecoveryPoints.Format(last!.Written)}, but its writes "
                    + $"cannot be applied to {source.Folder.Path}");
        }
    }
}
