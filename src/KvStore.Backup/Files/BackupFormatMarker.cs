using KvStore.Backup.Continuous;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Files;

/// <summary>
/// Makes releases that know only backup format 1 refuse a location that holds format 2.
/// </summary>
/// <remarks>
/// The prune command of those releases selects backups by folder name without reading the manifests, and does not
/// recognize zstd segments, so it would delete backups that the retention period protects. However, their prune,
/// restore, show and verify commands first read the last segment of every log. The guard is a log with a single
/// placeholder segment of format 2, which makes all these commands fail with an error about a newer format.
/// </remarks>
internal static class BackupFormatMarker
{
    /// <summary>
    /// The name of the placeholder log, which sorts before every real log. Current releases skip this log.
    /// </summary>
    public const string LogName = "19700101T000000.000Z";

    private const string Segment = $"{LogFolder.Parent}/{LogName}/0000000000";

    private static ReadOnlySpan<byte> Manifest =>
        """{"format":2,"purpose":"Stops releases that read only format 1 from pruning this location."}"""u8;

    public static async Task EnsureAsync(IBackupStorage storage, CancellationToken cancellationToken)
    {
        await EnsureAsync(Segment + BackupFormat.Format1LinesExtension, []).ConfigureAwait(false);
        await EnsureAsync(Segment + ".json", ManifestEnvelope.Seal(Manifest, null)).ConfigureAwait(false);

        async Task EnsureAsync(string name, byte[] content)
        {
            if (await storage.FindAsync(name, cancellationToken).ConfigureAwait(false) is null)
                await storage.ReplaceAsync(name, content, cancellationToken).ConfigureAwait(false);
        }
    }
}
