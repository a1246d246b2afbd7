using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;

namespace KvStore.Backup.Catalog;

/// <summary>
/// The cluster that wrote a backup or a log segment, and the revisions that it had reached. It is used to refuse
/// backups from another cluster when a restore would then choose those backups instead of the existing ones.
/// </summary>
/// <param name="Path">The backup or log, for messages.</param>
/// <param name="ClusterId">The id of the cluster.</param>
/// <param name="Time">When the backup started or the segment was written.</param>
/// <param name="Revisions">The revision of each range.</param>
internal sealed record BackupSourceCluster(string Path, string ClusterId, DateTimeOffset Time,
    List<(ulong Range, ulong Revision)> Revisions)
{
    private const string Remedy = "Use a new location, or restore the backup into a cluster with a new Token first.";

    /// <summary>
    /// Checks that the location belongs to this cluster. If the location has logs, the newest log determines the owner,
    /// so that a full backup of another cluster does not lock out a continuous backup that already runs there.
    /// </summary>
    /// <exception cref="KvBackupException">The location belongs to another cluster.</exception>
    public static void CheckForContinuousBackup(BackupCatalog backups, LogCatalog logs, RangeSurvey cluster)
    {
        if (Of(backups, logs).LastOrDefault() is not { } owner) return;
        if (owner.ClusterId != cluster.ClusterId)
            throw new KvBackupException(KvBackupError.Failed,
                $"{owner.DescribeMismatch(cluster)}. Use a new location.");
        owner.RequireNotBehind(cluster);
    }

    /// <summary>
    /// Checks that a full backup of this cluster may be written to the location. Full backups of several clusters may
    /// share a location, because pruning tells them apart. However, an empty cluster is refused if the newest backup
    /// belongs to another cluster, because it is most likely a replacement that has not been restored yet.
    /// </summary>
    /// <exception cref="KvBackupException">The new backup would hide the data of another cluster.</exception>
    public static void CheckForFullBackup(BackupCatalog backups, LogCatalog logs, RangeSurvey cluster,
        Notices notices)
    {
        var owners = Of(backups, logs).OrderBy(owner => owner.Time).ToList();
        owners.FindLast(owner => owner.ClusterId == cluster.ClusterId)?.RequireNotBehind(cluster);
        if (owners is not [.., var newest] || newest.ClusterId == cluster.ClusterId) return;
        if (cluster.IsEmpty)
            throw new KvBackupException(KvBackupError.Failed,
                $"{newest.DescribeMismatch(cluster)} and has no keys. Use a new location.");
        notices.Warn($"{newest.DescribeMismatch(cluster)}. A restore from this location into a new cluster will "
            + "have to name its backup.");
    }

    /// <summary>
    /// Checks that a standby or a change feed can begin with the newest log. Another cluster's log, or its newer full
    /// backup, leaves open which cluster the user means.
    /// </summary>
    /// <exception cref="KvBackupException">The location has such a backup.</exception>
    public static void CheckForFollower(BackupCatalog backups, LogCatalog logs)
    {
        if (logs.Newest is not var (log, last)) return;

        var ofLogs = logs.Logs.Select(other => (other.Log.Files.Path, other.Last?.ClusterId));
        var ofNewerBackups = backups.Finished.Where(other => other.Manifest.Started > last.Written)
            .Select(other => (other.Folder.Path, ClusterId: (string?)other.Manifest.ClusterId));
        var foreign = ofLogs.Concat(ofNewerBackups).Where(each => each.ClusterId is { } id && id != last.ClusterId)
            .Select(each => $"{each.Path} (cluster {each.ClusterId})").ToList();

        if (foreign.Count > 0)
            throw new KvBackupException(KvBackupError.Failed,
                $"{log.Files.Path} belongs to the cluster {last.ClusterId}, but the location also holds backups of "
                + $"other clusters: {string.Join(", ", foreign)}. Use the location of the right cluster's continuous "
                + "backup, or move the other cluster's folders away.");
    }

    /// <summary>The full backups, oldest first, followed by the newest log.</summary>
    private static IEnumerable<BackupSourceCluster> Of(BackupCatalog backups, LogCatalog logs)
    {
        foreach (var (folder, manifest) in backups.Finished)
            yield return new BackupSourceCluster(folder.Path, manifest.ClusterId, manifest.Started,
                manifest.Ranges.ConvertAll(range => (range.Range, range.Revision)));
        if (logs.Newest is var (log, last))
            yield return new BackupSourceCluster(log.Files.Path, last.ClusterId, last.Written,
                last.Ranges.ConvertAll(range => (range.Range, range.Through)));
    }

    private string DescribeMismatch(RangeSurvey cluster) =>
        $"{Path} belongs to another cluster ({ClusterId}); this cluster is {cluster.ClusterId}";

    /// <summary>
    /// Fails if the cluster's revisions are lower than those in the backup. This detects a cluster that was
    /// bootstrapped again with the same settings: it has the same id, but its revisions start over. A keyspace's
    /// revisions also start over when a migration discards its history. That case is accepted, because the range
    /// reports the revision that it had reached, which is compared instead.
    /// </summary>
    private void RequireNotBehind(RangeSurvey cluster)
    {
        foreach (var (range, revision) in Revisions)
            if (cluster.Ranges.TryGetValue(range, out var current)
                && Math.Max(current.Revision, current.DiscardedRevision) < revision)
                throw new KvBackupException(KvBackupError.Failed,
                    $"{Path} belongs to another cluster with the same id: it has revision {revision} of range {range}, "
                    + $"but this cluster is at revision {current.Revision}, so it was rebuilt or rolled back. {Remedy}");
    }
}
