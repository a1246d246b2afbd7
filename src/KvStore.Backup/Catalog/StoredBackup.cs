using KvStore.Backup.Files;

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
    };

    private KvBackupRangeInfo ToInfo(BackupRange range)
    {
        var files = Manifest.Files.FindAll(file => file.Range == range.Range);
        return new KvBackupRangeInfo(range.Range, range.Keyspace, range.Revision, range.At,
            files.Sum(file => file.Keys), files.Sum(file => file.Bytes));
    }
}
