using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Catalog;

/// <summary>
/// The full backups of a location, ordered by the start times in their manifests. Folder names and file times play no
/// part in the order. Reading the catalog needs no key, and an unreadable backup does not hide the others.
/// </summary>
internal sealed class BackupCatalog
{
    private readonly string _location;
    private bool _exists = true;

    private BackupCatalog(string location) => _location = location;

    /// <summary>The finished backups, oldest first. Their data files have not been checked.</summary>
    public List<StoredBackup> Finished { get; } = [];

    /// <summary>The backups that are being written or were interrupted.</summary>
    public List<StoredBackup> Unfinished { get; } = [];

    /// <summary>The backups whose manifest is corrupt or has a newer format.</summary>
    public List<(BackupFolder Folder, KvBackupException Error)> Unreadable { get; } = [];

    /// <summary>The folders with neither a manifest nor a progress file, such as partly deleted backups.</summary>
    public List<BackupFolder> OtherFolders { get; } = [];

    /// <summary>Whether the location is the folder of a single backup.</summary>
    public bool IsSingleBackup { get; private set; }

    /// <summary>Reads the backups without a key.</summary>
    public static Task<BackupCatalog> ReadAsync(IBackupStorage storage, CancellationToken cancellationToken) =>
        ReadAsync(storage, userKey: null, cancellationToken);

    /// <summary>
    /// Reads a location that holds many backups, or the folder of a single backup. The manifests of backups that the
    /// key does not decrypt are redacted.
    /// </summary>
    public static async Task<BackupCatalog> ReadAsync(IBackupStorage storage, byte[]? userKey,
        CancellationToken cancellationToken)
    {
        var root = new BackupFolder(storage, "");
        var catalog = new BackupCatalog(root.Path);
        if (await root.HasAsync(BackupFolder.ManifestName, cancellationToken).ConfigureAwait(false))
        {
            catalog.IsSingleBackup = true;
            await catalog.AddAsync(root, userKey, cancellationToken).ConfigureAwait(false);
            return catalog;
        }
        var listing = await storage.ListAsync("", cancellationToken).ConfigureAwait(false);
        catalog._exists = listing is not null;
        foreach (var name in (listing?.Folders ?? []).Where(name => name != LogFolder.Parent))
            await catalog.AddAsync(new BackupFolder(storage, name), userKey, cancellationToken).ConfigureAwait(false);
        catalog.Finished.Sort((a, b) => a.Manifest.Started != b.Manifest.Started
            ? a.Manifest.Started.CompareTo(b.Manifest.Started) : string.CompareOrdinal(a.Folder.Name, b.Folder.Name));
        return catalog;
    }

    /// <exception cref="KvBackupException">The location does not exist.</exception>
    public void RequireLocation()
    {
        if (!_exists) throw new KvBackupException(KvBackupError.NotFound, $"there is no {_location}");
    }

    /// <summary>
    /// Fails if any backup has a newer format. That backup may be the newest, so it is not safe to choose among the
    /// others.
    /// </summary>
    /// <exception cref="KvBackupException">A backup has a newer format.</exception>
    public void RequireKnownFormats()
    {
        foreach (var (_, error) in Unreadable)
            if (error.Error == KvBackupError.UnsupportedFormat) throw error;
    }

    /// <summary>Returns the newest finished backup.</summary>
    /// <exception cref="KvBackupException">No finished backup is readable, or a backup has a newer format.</exception>
    public StoredBackup RequireNewest()
    {
        RequireLocation();
        RequireKnownFormats();
        if (Finished is [.., var newest]) return newest;
        throw Unreadable is [var first, ..] ? first.Error
            : new KvBackupException(KvBackupError.NotFound, $"there is no finished backup in {_location}");
    }

    public void WarnOfUnreadable(Notices notices)
    {
        foreach (var (folder, error) in Unreadable) WarnOfSkipping(folder, error, notices);
    }

    public static void WarnOfSkipping(BackupFolder folder, KvBackupException error, Notices notices) =>
        notices.Warn($"skipping backup {folder.Name}: {error.Message}");

    private async Task AddAsync(BackupFolder folder, byte[]? userKey, CancellationToken cancellationToken)
    {
        try
        {
            if (await folder.HasAsync(BackupFolder.ManifestName, cancellationToken).ConfigureAwait(false))
            {
                var manifest = await folder.ReadSealedAsync(BackupFolder.ManifestName,
                    BackupJson.Default.BackupManifest, userKey, KeyMismatch.ReadRedacted, cancellationToken)
                    .ConfigureAwait(false);
                if (manifest.Finished is null || !manifest.Ranges.TrueForAll(range => range.Complete))
                    throw Corruption.Of(folder.PathOf(BackupFolder.ManifestName), "it describes an unfinished backup");
                Finished.Add(new StoredBackup(folder, manifest));
            }
            else if (await folder.HasAsync(BackupFolder.ProgressName, cancellationToken).ConfigureAwait(false))
            {
                var progress = await folder.ReadProgressAsync(userKey, cancellationToken).ConfigureAwait(false);
                Unfinished.Add(new StoredBackup(folder, progress));
            }
            else OtherFolders.Add(folder);
        }
        catch (KvBackupException e) when (e.Error is KvBackupError.Corrupt or KvBackupError.UnsupportedFormat)
        {
            Unreadable.Add((folder, e));
        }
    }
}
