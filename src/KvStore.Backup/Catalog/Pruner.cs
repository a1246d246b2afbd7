using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Full;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Catalog;

/// <summary>
/// Removes old full backups, and then the segments that only they needed. Broken off anywhere, it leaves nothing that
/// passes for more than it is, and the next one removes the rest.
/// </summary>
internal sealed class Pruner(IBackupStorage storage, DateTimeOffset now, Action<string> tell)
{
    /// <summary>So long after its last segment a log may still be gone on with, and keeps a full backup.</summary>
    private static readonly TimeSpan Paused = TimeSpan.FromDays(1);

    /// <param name="keep">So many whole backups stay at least.</param>
    /// <param name="keepFor">Moments of this age stay, as do those that a log has promised.</param>
    /// <param name="cancellationToken">Stops it.</param>
    /// <returns>The folders that are gone.</returns>
    public async Task<List<string>> RunAsync(int keep, TimeSpan keepFor, CancellationToken cancellationToken)
    {
        var whole = new List<string>();
        var backups = await BackupFolder.InAsync(storage, cancellationToken).ConfigureAwait(false);
        foreach (var folder in backups)
            if (BackupFolder.TimeOf(folder.Name) is not null
                && await folder.IsWholeAsync(cancellationToken).ConfigureAwait(false))
                whole.Add(folder.Name);
        var first = Math.Min(whole.Count - keep, whole.FindLastIndex(name => Age(name) >= keepFor));
        if (first < 0) return [];
        var spans = await RecoveryWindow.InAsync(storage, cancellationToken).ConfigureAwait(false);
        var promised = Promised(spans, keepFor).ToLookup(span => span.Folder.Name);
        var removed = new List<string>();
        var listing = await storage.ListAsync("", cancellationToken).ConfigureAwait(false);
        foreach (var name in listing!.Folders.Where(name => Age(name) > Age(whole[first])))
        {
            var folder = new BackupFolder(storage, name);
            if (promised[name].FirstOrDefault() is { } span)
                tell($"{folder.Path} stays: {span.Log.Name} needs it for moments that are promised");
            else if (!await MayGoOnAsync(folder, cancellationToken).ConfigureAwait(false))
            {
                await folder.DeleteAsync(cancellationToken).ConfigureAwait(false);
                removed.Add(name);
            }
        }
        spans.RemoveAll(span => removed.Contains(span.Folder.Name));
        foreach (var log in await LogFolder.InAsync(storage, null, cancellationToken).ConfigureAwait(false))
            if (await PruneAsync(log, spans, now - Age(whole[first]), cancellationToken).ConfigureAwait(false))
                removed.Add(log.Name);
        return removed;
    }

    private TimeSpan? Age(string name) => now - BackupFolder.TimeOf(name);

    private async Task<bool> MayGoOnAsync(BackupFolder folder, CancellationToken cancellationToken) =>
        await folder.ReadProgressAsync(cancellationToken).ConfigureAwait(false) is { } progress
        && now - progress.Written <= PendingBackup.GoneOnWithin;

    /// <summary>Of each stretch of log the last span that has the oldest promised moment, and all later ones.</summary>
    private IEnumerable<RecoveryWindow> Promised(List<RecoveryWindow> spans, TimeSpan keepFor)
    {
        foreach (var stretch in spans.GroupBy(span => span.Last))
        {
            var oldest = now.AddSeconds(-Math.Max(keepFor.TotalSeconds, stretch.Key.PromisedSeconds));
            if (stretch.Key.Written < oldest && now - stretch.Key.Written > Paused) continue;
            var moment = Math.Min(oldest.ToUnixTimeSeconds(), stretch.Key.Until);
            var first = stretch.ToList().FindLastIndex(span => span.From <= moment);
            foreach (var span in stretch.Skip(first)) yield return span;
        }
    }

    /// <returns>Whether all of the log is gone.</returns>
    private async Task<bool> PruneAsync(LogFolder log, List<RecoveryWindow> kept, DateTimeOffset? oldestKept,
        CancellationToken cancellationToken)
    {
        var needed = kept.Where(span => span.Log.Name == log.Name).Min(span => (long?)span.First);
        if (needed is null)
        {
            var written = (await log.LastAsync(cancellationToken).ConfigureAwait(false))?.Written
                ?? BackupFolder.TimeOf(log.Files.Name);
            if (written >= oldestKept || now - written <= Paused) return false;
        }
        await log.DeleteBeforeAsync(needed ?? long.MaxValue, cancellationToken).ConfigureAwait(false);
        return needed is null;
    }
}
