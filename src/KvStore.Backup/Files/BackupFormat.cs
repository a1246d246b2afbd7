namespace KvStore.Backup.Files;

/// <summary>The version and the file names of the backup format (docs/internals/formats/backup.md).</summary>
internal static class BackupFormat
{
    /// <summary>The format of a backup that is complete and has no index definitions.</summary>
    public const int Current = 2;

    /// <summary>
    /// The format of a partial backup, which releases that read only format 2 would mistake for a complete one.
    /// </summary>
    public const int Partial = 3;

    /// <summary>The format of a backup with index definitions, which earlier releases would silently omit.</summary>
    public const int Indexed = 4;

    /// <summary>
    /// The format of a manifest that records enforced indexes, folded or required fields, own locks, or the log that it
    /// continues.
    /// </summary>
    public const int Enforced = 5;

    /// <summary>The format of a manifest with a per-tenant index.</summary>
    public const int TenantIndexes = 6;

    /// <summary>The format of an encrypted backup's manifest, whose readable part shows no key and no index.</summary>
    public const int Redacted = 7;

    /// <summary>The newest format that this release reads. It also reads all earlier ones.</summary>
    public const int Newest = Redacted;

    /// <summary>The newest cluster version whose features this release saves. Each retention hold states it.</summary>
    public const uint ReadableClusterVersion = 10;

    public const string LinesExtension = ".jsonl.zst";
    public const string LeasesFile = "leases" + LinesExtension;
    public const string UsersFile = "users.zst";

    /// <summary>
    /// The extension of the gzip files of format 1. A log that was started in format 1 can contain both gzip and zstd
    /// files.
    /// </summary>
    public const string Format1LinesExtension = ".jsonl.gz";

    /// <summary>Returns the format of a complete backup or a log segment with these keyspaces.</summary>
    public static int Of(KeyspaceSet? keyspaces) =>
        keyspaces?.Live.Exists(keyspace => (keyspace.Indexes ?? []).Any(
            index => index.Fields.Exists(each => each.Segments > 0))) == true ? TenantIndexes
        : keyspaces?.Live.Exists(keyspace => keyspace.OwnLocks || (keyspace.Indexes ?? []).Any(
            index => index.Enforced || index.Fields.Exists(each => each.Fold || each.Required))) == true ? Enforced
        : keyspaces?.Live.Exists(keyspace => keyspace.Indexes is not null) == true ? Indexed : Current;

    /// <summary>Returns the error for a value that only a later release can have written.</summary>
    public static KvBackupException Unknown(string source, string value) => new(KvBackupError.UnsupportedFormat,
        $"{source} has {value}, which this release does not know. Upgrade this program, and run it again.");

    public static bool IsGzip(string file) => file.EndsWith(".gz", StringComparison.Ordinal);
}
