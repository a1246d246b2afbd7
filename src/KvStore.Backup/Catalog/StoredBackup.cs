using KvStore.Backup.Files;
using KvStore.Backup.Progress;

namespace KvStore.Backup.Catalog;

/// <summary>A full backup whose manifest or progress file is readable.</summary>
internal sealed record StoredBackup(BackupFolder Folder, BackupManifest Manifest)
{
    public KvBackupInfo ToInfo() => new()
    {
        Name = Folder.Name, Path = Folder.Path, ClusterId = Manifest.ClusterId, IsEncrypted = Manifest.Key is not null,
        State = Manifest.Finished is null ? KvBackupState.Unfinished : KvBackupState.Finished,
        Started = Manifest.Started, Finished = Manifest.Finished, Keyspaces = [.. Manifest.Keyspaces],
        Keys = Manifest.Keys, Bytes = Manifest.Bytes, Ranges = Manifest.Ranges.ConvertAll(ToInfo),
        MissingKeyspaces = Manifest.MissingKeyspaces ?? [],
    };

    public void WarnIfPartial(Notices notices)
    {
        if (Manifest.MissingKeyspaces is { } missing)
            notices.Warn($"{Folder.Path} is a partial backup: it lacks the keyspaces that were unavailable "
                + $"({string.Join(',', missing)}). Only another backup can restore them.");
    }

    private KvBackupRangeInfo ToInfo(BackupRange range)
    {
        var files = Manifest.Files.FindAll(file => file.Range == range.Range);
        return new KvBackupRangeInfo(range.Range, range.Keyspace, range.Revision, range.At,
            files.Sum(file => file.Keys), files.Sum(file => file.Bytes));
    }
}
