using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Restores;

/// <summary>What a restore reads: a full backup, and the segments from there to a moment. All are checked.</summary>
/// <param name="Folder">The full backup's.</param>
/// <param name="Full">Its manifest.</param>
/// <param name="Key">Of its files.</param>
internal sealed record RestoreSource(BackupFolder Folder, BackupManifest Full, BackupKey? Key)
{
    /// <summary>Null: the full backup stands alone.</summary>
    public LogFolder? Log { get; private init; }

    public BackupKey? LogKey { get; private init; }

    /// <summary>Oldest first.</summary>
    public List<LogSegment> Segments { get; init; } = [];

    /// <summary>Writes before this second count; null: all.</summary>
    public long? At { get; private init; }

    /// <summary>The greatest revision that the cluster is known to have given out, also after the moment.</summary>
    public ulong Revision { get; private init; } = Full.Ranges.Max(range => range.Revision);

    /// <summary>The same for the numbers of leases.</summary>
    public ulong LeaseNumber { get; private init; } = Full.LeaseNumber;

    /// <param name="storage">A backup's own folder, or where backups are kept.</param>
    /// <param name="at">The moment; null: the newest that is there.</param>
    /// <param name="given">The user's key.</param>
    /// <param name="cancellationToken">Stops it.</param>
    /// <exception cref="KvBackupException">The moment is not covered, the key is wrong or a file damaged.</exception>
    public static async Task<RestoreSource> FindAsync(IBackupStorage storage, long? at, byte[]? given,
        CancellationToken cancellationToken)
    {
        var newest = await BackupFolder.FindAsync(storage, cancellationToken).ConfigureAwait(false);
        var spans = await RecoveryWindow.InAsync(storage, cancellationToken).ConfigureAwait(false);
        var span = at is { } moment ? Covering(spans, moment, storage)
            : await NewestAsync(spans, newest, cancellationToken).ConfigureAwait(false);
        var folder = span?.Folder ?? newest;
        var full = await folder.ReadManifestAsync(given, cancellationToken).ConfigureAwait(false);
        var source = new RestoreSource(folder, full, folder.Open(full, given));
        foreach (var file in full.Files)
            await new BackupFileReader(folder, null).CheckAsync(file, cancellationToken).ConfigureAwait(false);
        if (span is null) return source;
        var log = span.Log.With(given);
        var key = log.Files.Open(span.Last, given);
        // All of the log, when no moment is named: a gap in it must not pass for its end.
        var last = at is null ? await log.LastAsync(cancellationToken).ConfigureAwait(false)
            : await log.SearchAsync(span.First, span.Last.Number, segment => segment.Until >= at, cancellationToken)
                .ConfigureAwait(false);
        var known = spans.FindAll(other => other.Full.ClusterId == full.ClusterId);
        return source with
        {
            Log = log, LogKey = key, At = at,
            Segments = await log.CheckAsync(span.First, last!.Number, cancellationToken).ConfigureAwait(false),
            Revision = known.Max(other => other.Last.Ranges.Max(range => range.Through)),
            LeaseNumber = known.Max(other => other.Full.LeaseNumber),
        };
    }

    /// <summary>What one of the segments adds to the full backup, up to the moment.</summary>
    public async Task<SegmentLines> ReadAsync(LogSegment segment, CancellationToken cancellationToken)
    {
        await using var text =
            await new BackupFileReader(Log!.Files, LogKey).OpenAsync(segment.File, cancellationToken)
                .ConfigureAwait(false);
        return SegmentLines.Read(text, Full, At ?? long.MaxValue);
    }

    /// <summary>Users and roles as they were last saved before the moment; empty: there were none.</summary>
    public async Task<byte[]> ReadUsersAsync(CancellationToken cancellationToken)
    {
        foreach (var segment in Enumerable.Reverse(Segments).Where(segment => segment.HasUsers))
            if ((await ReadAsync(segment, cancellationToken).ConfigureAwait(false)).Users is { } users) return users;
        if (Full.Files.Find(file => file.Name == BackupManifest.UsersName) is not { } saved) return [];
        await using var content =
            await new BackupFileReader(Folder, Key).OpenAsync(saved, cancellationToken).ConfigureAwait(false);
        using var bytes = new MemoryStream();
        await content.CopyToAsync(bytes, cancellationToken).ConfigureAwait(false);
        return bytes.ToArray();
    }

    /// <summary>Null: the newest full backup is newer than all logs.</summary>
    private static async Task<RecoveryWindow?> NewestAsync(List<RecoveryWindow> spans, BackupFolder newest,
        CancellationToken cancellationToken)
    {
        var full = await newest.ReadManifestAsync(null, cancellationToken).ConfigureAwait(false);
        return spans.FindLast(span => span.Folder.Name == newest.Name || span.Until > full.Started.ToUnixTimeSeconds());
    }

    private static RecoveryWindow Covering(List<RecoveryWindow> spans, long at, IBackupStorage storage)
    {
        if (spans.FindLast(span => span.From <= at && at <= span.Until) is { } found) return found;
        var covered =
            RecoveryWindow.Longest(spans).ConvertAll(span => $"{RecoveryPoints.Format(span.From)} to {RecoveryPoints.Format(span.Until)}");
        throw new KvBackupException(KvBackupError.NotFound, $"{storage.PathOf("")} does not cover {RecoveryPoints.Format(at)}: "
            + (covered.Count > 0 ? $"it covers {string.Join(", ", covered)}"
                : "it covers no moments, as kvctl backup run saves them; without --at the newest backup is restored"));
    }
}
