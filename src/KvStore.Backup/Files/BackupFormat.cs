namespace KvStore.Backup.Files;

/// <summary>The version and the file names of the backup format (docs/internals/formats/backup.md).</summary>
internal static class BackupFormat
{
    /// <summary>The format that this release writes. It also reads all earlier ones.</summary>
    public const int Current = 2;

    public const string LinesExtension = ".jsonl.zst";
    public const string LeasesFile = "leases" + LinesExtension;
    public const string UsersFile = "users.zst";

    /// <summary>Format 1 compressed with gzip. A log that format 1 began holds files of both kinds.</summary>
    public const string Format1LinesExtension = ".jsonl.gz";

    public static bool IsGzip(string file) => file.EndsWith(".gz", StringComparison.Ordinal);
}
