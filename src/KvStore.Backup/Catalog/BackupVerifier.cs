using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Catalog;

/// <summary>Reads the newest backup, all logs, and the backups that these build on.</summary>
internal static class BackupVerifier
{
    /// <returns>The newest backup.</returns>
    /// <exception cref="KvBackupException">A file is missing or not what was written; it is named.</exception>
    public static async Task<(BackupFolder Folder, BackupManifest Manifest)> RunAsync(IBackupStorage storage,
        byte[]? given, CancellationToken cancellationToken)
    {
        var newest = await BackupFolder.FindAsync(storage, cancellationToken).ConfigureAwait(false);
        foreach (var log in await LogFolder.InAsync(storage, given, cancellationToken).ConfigureAwait(false))
            if (await log.NumbersAsync(cancellationToken).ConfigureAwait(false) is { Count: > 0 } numbers)
                await log.CheckAsync(numbers[0], numbers[^1], cancellationToken).ConfigureAwait(false);
        foreach (var span in await RecoveryWindow.InAsync(storage, cancellationToken).ConfigureAwait(false))
            if (span.Folder.Name != newest.Name)
                await CheckAsync(span.Folder, given, cancellationToken).ConfigureAwait(false);
        return (newest, await CheckAsync(newest, given, cancellationToken).ConfigureAwait(false));
    }

    private static async Task<BackupManifest> CheckAsync(BackupFolder folder, byte[]? given,
        CancellationToken cancellationToken)
    {
        var manifest = await folder.ReadManifestAsync(given, cancellationToken).ConfigureAwait(false);
        var files = new BackupFileReader(folder, null);
        foreach (var file in manifest.Files) await files.CheckAsync(file, cancellationToken).ConfigureAwait(false);
        return manifest;
    }
}
