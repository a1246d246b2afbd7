using KvStore.Backup.Catalog;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Continuous;

/// <summary>
/// Tracks the full backup on which a running log builds, and notices when the files that a restore needs disappear,
/// for example because the location was moved.
/// </summary>
/// <remarks>
/// Every check looks for the newest segment and for the manifest of the full backup. A periodic audit lists all files
/// in between. Audits become rarer as the log grows, because object stores charge for each page of a listing.
/// </remarks>
internal sealed class RestorabilityMonitor(IBackupStorage storage, byte[]? userKey, TimeProvider time)
{
    private const int SegmentsPerMinuteBetweenAudits = 1000;

    private DateTimeOffset _nextAudit;

    /// <summary>The newest full backup that the log continues, or null if there is none yet.</summary>
    public StoredBackup? Base { get; private set; }

    /// <summary>The first recovery point of the window that reaches the end of the log, or null.</summary>
    public long? RestorableFrom { get; private set; }

    /// <summary>Adopts a full backup that has just finished. The store may not list it yet.</summary>
    public void Adopt(StoredBackup backup) => (Base, _nextAudit) = (backup, time.GetUtcNow().AddMinutes(1));

    /// <summary>Looks for the first recovery point, once the log has a full backup.</summary>
    public async Task FindFirstRecoveryPointAsync(SegmentManifest last, CancellationToken cancellationToken)
    {
        if (Base is not null && RestorableFrom is null)
            await AuditAsync(last, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns a description of the loss if the end of the log cannot be restored any more.</summary>
    public async Task<string?> FindLossAsync(LogFolder log, SegmentManifest last, CancellationToken cancellationToken)
    {
        if (last.Number > 0 && !await log.HasAsync(last.Number, cancellationToken).ConfigureAwait(false))
            return $"{log.Files.PathOf(LogFolder.ManifestName(last.Number))} has disappeared";
        if (Base is not var (folder, manifest)) return null;
        var hasManifest = await folder.HasAsync(BackupFolder.ManifestName, cancellationToken).ConfigureAwait(false);
        if (hasManifest && (time.GetUtcNow() < _nextAudit || !RecoveryWindow.HasReached(last, manifest))) return null;
        if (await AuditAsync(last, cancellationToken).ConfigureAwait(false)) return null;
        return hasManifest
            ? $"files of {folder.Path} or {log.Files.Path} are missing or corrupt" : $"{folder.Path} has disappeared";
    }

    /// <summary>Looks for full backups with all their files that the log continues up to its last segment.</summary>
    /// <returns>Whether there is such a backup. The newest one becomes <see cref="Base"/>.</returns>
    public async Task<bool> AuditAsync(SegmentManifest last, CancellationToken cancellationToken)
    {
        var backups = await BackupCatalog.ReadAsync(storage, userKey, cancellationToken).ConfigureAwait(false);
        var logs = await LogCatalog.ReadAsync(storage, backups.Finished, userKey, cancellationToken)
            .ConfigureAwait(false);
        var windows = new List<RecoveryWindow>();
        var current = logs.Windows.Where(found => found.Last.Log == last.Log && found.Last.Number >= last.Number);
        foreach (var window in current)
            if (await window.Base.Folder.FindMissingFileAsync(window.Base.Manifest, cancellationToken)
                .ConfigureAwait(false) is null)
                windows.Add(window);
        if (windows.Count == 0) return false;
        Base = windows[^1].Base;
        RestorableFrom = RecoveryWindow.Merge(windows).FirstOrDefault()?.From;
        _nextAudit = time.GetUtcNow().AddMinutes(1 + (last.Number - windows[0].First) / SegmentsPerMinuteBetweenAudits);
        return true;
    }
}
