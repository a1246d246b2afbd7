using KvStore.Backup.Progress;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Catalog;

/// <summary>Describes the contents of a location to a user. Backups with missing files count as corrupt.</summary>
internal static class BackupListing
{
    public static async Task<List<KvBackupInfo>> CreateAsync(BackupCatalog catalog, Notices notices,
        CancellationToken cancellationToken)
    {
        var infos = catalog.Unfinished.ConvertAll(backup => backup.ToInfo());
        foreach (var (folder, error) in catalog.Unreadable)
        {
            notices.Warn(error.Message);
            var state = error.Error == KvBackupError.Corrupt ? KvBackupState.Corrupt : KvBackupState.UnsupportedFormat;
            infos.Add(new KvBackupInfo { Name = folder.Name, Path = folder.Path, State = state });
        }
        foreach (var backup in catalog.Finished)
            infos.Add(await HasAllFilesAsync(backup, notices, cancellationToken).ConfigureAwait(false)
                ? backup.ToInfo() : backup.ToInfo() with { State = KvBackupState.Corrupt });
        return [.. infos.OrderBy(info => info.Started)];
    }

    public static async Task<List<KvRecoveryWindow>> ListWindowsAsync(IBackupStorage storage, BackupCatalog catalog,
        byte[]? userKey, Notices notices, CancellationToken cancellationToken)
    {
        var logs = await LogCatalog.ReadAsync(storage, catalog.Finished, userKey, cancellationToken)
            .ConfigureAwait(false);
        logs.WarnOfCorruption(notices);
        var windows = new List<RecoveryWindow>();
        foreach (var window in logs.Windows)
            if (await HasAllFilesAsync(window.Base, notices, cancellationToken).ConfigureAwait(false))
                windows.Add(window);
        return RecoveryWindow.Merge(windows).ConvertAll(window => new KvRecoveryWindow(
            DateTimeOffset.FromUnixTimeSeconds(window.From), DateTimeOffset.FromUnixTimeSeconds(window.Until),
            [.. window.Base.Manifest.Keyspaces.Union(window.Last.Ranges.Select(range => range.Keyspace))],
            window.Last.Name));
    }

    private static async Task<bool> HasAllFilesAsync(StoredBackup backup, Notices notices,
        CancellationToken cancellationToken)
    {
        var error = await backup.Folder.FindMissingFileAsync(backup.Manifest, cancellationToken).ConfigureAwait(false);
        if (error is not null) notices.Warn(error.Message);
        return error is null;
    }
}
