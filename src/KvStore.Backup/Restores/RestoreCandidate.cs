using KvStore.Backup.Catalog;

namespace KvStore.Backup.Restores;

/// <summary>A full backup that a restore can use, and the log that continues it, if there is one.</summary>
/// <param name="Backup">The full backup.</param>
/// <param name="Window">Its recovery window, or null.</param>
/// <param name="Keyspace">The only keyspace that is restored, or null for all.</param>
internal sealed record RestoreCandidate(StoredBackup Backup, RecoveryWindow? Window, string? Keyspace)
{
    private const int ListedMax = 10;

    public string ClusterId => Backup.Manifest.ClusterId;

    public IEnumerable<string> Keyspaces =>
        Backup.Manifest.Keyspaces.Union(Window?.Last.Ranges.Select(range => range.Keyspace) ?? []);

    /// <summary>The candidate has the writes before this time.</summary>
    public DateTimeOffset Until
    {
        get
        {
            var logged = DateTimeOffset.FromUnixTimeSeconds(Window?.Last.Of(Keyspace).Until ?? 0);
            return logged > Backup.Manifest.Started ? logged : Backup.Manifest.Started;
        }
    }

    /// <summary>Tells the user how to choose among the candidates, which are ordered from newest to oldest.</summary>
    public static string DescribeChoice(List<RestoreCandidate> candidates)
    {
        // A location with many backups of one kind must not hide the others.
        var newestOfEachKind = candidates.DistinctBy(each => (each.ClusterId, string.Join(',', each.Keyspaces)));
        var listed = newestOfEachKind.Union(candidates).Take(ListedMax).OrderBy(candidates.IndexOf).Select(Describe);
        var others = candidates.Count > ListedMax ? "; kvctl backup list shows the others" : "";

        return $"Name the backup to restore (kvctl: --backup NAME): {string.Join("; ", listed)}{others}";
    }

    private static string Describe(RestoreCandidate candidate) =>
        $"{candidate.Backup.Folder.Name} (cluster {candidate.ClusterId}, writes before "
        + $"{RecoveryPoints.Format(candidate.Until)}, keyspaces {string.Join(',', candidate.Keyspaces)})";
}
