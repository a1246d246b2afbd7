namespace KvStore.Backup.Files;

/// <summary>The version and the file names of the backup format (docs/internals/formats/backup.md).</summary>
internal static class BackupFormat
{
    /// <summary>The format of everything that this release writes, except partial backups.</summary>
    public const int Current = 2;

    /// <summary>
    /// The format of a partial backup, which releases that read only format 2 would mistake for a complete one.
    /// </summary>
    public const int Partial = 3;

    /// <summary>The newest format that this release reads. It also reads all earlier ones.</summary>
    public const int Newest = Partial;

    public const string LinesExtension = ".jsonl.zst";
    public const string LeasesFile = "leases" + LinesExtension;
    public const string UsersFile = "users.zst";

    /// <summary>
    /// The extension of the gzip files of format 1. A log that was started in format 1 can contain both gzip and zstd
    /// files.
    /// </summary>
    public const string Format1LinesExtension = ".jsonl.gz";

    public static bool IsGzip(string file) => file.EndsWith(".gz", StringComparison.Ordinal);
}
