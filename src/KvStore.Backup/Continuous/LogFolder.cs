using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.CompilerServices;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;

namespace KvStore.Backup.Continuous;

/// <summary>
/// The folder of one log. A segment consists of a numbered data file and a manifest that is written after it.
/// </summary>
/// <param name="storage">The backup location.</param>
/// <param name="name">The folder's name, which is the time at which the log started.</param>
/// <param name="userKey">The user's key, or null to read redacted manifests without verifying their signatures.</param>
/// <param name="mismatch">What happens if the log has another key.</param>
internal sealed class LogFolder(IBackupStorage storage, string name, byte[]? userKey,
    KeyMismatch mismatch = KeyMismatch.Fail)
{
    /// <summary>The folder that contains all logs of a location, next to the full backups.</summary>
    public const string Parent = "log";

    private const int Digits = 10;
    private const int ConcurrentReads = 4;

    private static readonly (string Text, SegmentFiles Kind)[] Extensions =
    [
        (".json", SegmentFiles.Manifest), (BackupFormat.LinesExtension, SegmentFiles.Data),
        (BackupFormat.Format1LinesExtension, SegmentFiles.Format1Data),
    ];

    private readonly ConcurrentDictionary<long, KvBackupException> _corruptSegments = new();

    public BackupFolder Files { get; } = new(storage, $"{Parent}/{name}");

    public string Name => $"{Parent}/{name}";

    /// <summary>The segments whose manifests this instance has failed to read, by number.</summary>
    public IReadOnlyDictionary<long, KvBackupException> CorruptSegments => _corruptSegments;

    /// <summary>Lists the logs of a location, oldest first.</summary>
    public static async Task<List<LogFolder>> ListAllAsync(IBackupStorage storage,
        CancellationToken cancellationToken) =>
        [.. ((await storage.ListAsync(Parent, cancellationToken).ConfigureAwait(false))?.Folders ?? [])
            .Where(found => found != BackupFormatMarker.LogName && BackupFolder.TimeOf(found) is not null)
            .Select(found => new LogFolder(storage, found, null))];

    public static string ManifestName(long number) => $"{number:D10}.json";

    public static string FileName(long number) => $"{number:D10}{BackupFormat.LinesExtension}";

    public LogFolder WithKey(byte[]? key, KeyMismatch other = KeyMismatch.Fail) => new(storage, name, key, other);

    /// <summary>Lists the segments that have a manifest, in order, and whether each has its data file.</summary>
    public async Task<List<(long Number, bool HasFile)>> ListSegmentsAsync(CancellationToken cancellationToken)
    {
        List<(long Number, bool HasFile)> segments =
        [
            .. (await ListFilesAsync(first: 0, cancellationToken).ConfigureAwait(false))
                .Where(found => found.Value.HasFlag(SegmentFiles.Manifest))
                .Select(found => (found.Key, found.Value != SegmentFiles.Manifest)),
        ];
        segments.Sort();
        // Also probe for the segments after the last listed one, because an object store's listing may not include the
        // newest segments yet.
        var next = segments.LastOrDefault().Number + 1;
        while (await HasAsync(next, cancellationToken).ConfigureAwait(false)) segments.Add((next++, true));
        return segments;
    }

    /// <summary>Lists which files each segment has, from the given number on. It keeps no names in memory.</summary>
    public async Task<Dictionary<long, SegmentFiles>> ListFilesAsync(long first, CancellationToken cancellationToken)
    {
        var segments = new Dictionary<long, SegmentFiles>();
        await foreach (var file in storage.ListNamesAsync(Name, $"{first:D10}", cancellationToken)
            .ConfigureAwait(false))
        {
            if (file.Length > Digits
                && Array.Find(Extensions, each => each.Text == file[Digits..]) is (not null, var kind)
                && long.TryParse(file.AsSpan(0, Digits), NumberStyles.None, null, out var number))
                segments[number] = segments.GetValueOrDefault(number) | kind;
        }
        return segments;
    }

    /// <summary>Whether a segment exists although the file system still caches its name as missing.</summary>
    public async Task<bool> IsOnlyListedAsync(long number, CancellationToken cancellationToken) =>
        !await HasAsync(number, cancellationToken).ConfigureAwait(false)
        && (await ListFilesAsync(number, cancellationToken).ConfigureAwait(false)).GetValueOrDefault(number)
        .HasFlag(SegmentFiles.Manifest);

    public Task<bool> HasAsync(long number, CancellationToken cancellationToken) =>
        Files.HasAsync(ManifestName(number), cancellationToken);

    /// <exception cref="KvBackupException">The manifest is missing or corrupt, or the key is wrong.</exception>
    public async Task<SegmentManifest> ReadAsync(long number, CancellationToken cancellationToken)
    {
        try
        {
            var segment =
                await Files.ReadSealedAsync(ManifestName(number), BackupJson.Default.SegmentManifest, userKey,
                    mismatch, cancellationToken).ConfigureAwait(false);
            return segment.Number == number ? segment : throw OutOfSequence(number);
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            _corruptSegments[number] = e;
            throw;
        }
    }

    /// <summary>Returns the heartbeat, or null if the log has never been idle.</summary>
    /// <exception cref="KvBackupException">The heartbeat is corrupt, or the key is wrong.</exception>
    public async Task<LogHeartbeat?> ReadHeartbeatAsync(CancellationToken cancellationToken) =>
        await storage.ReadAsync($"{Name}/{LogHeartbeat.Name}", cancellationToken).ConfigureAwait(false) is { } content
            ? ManifestEnvelope.Open(Files.PathOf(LogHeartbeat.Name), content, BackupJson.Default.LogHeartbeat,
                heartbeat => userKey is null ? null : Files.UnwrapKey(heartbeat, userKey))
            : null;

    /// <summary>
    /// Returns the heartbeat, or null if it is missing or corrupt. It holds no data, so only a verification reports it.
    /// </summary>
    public async Task<LogHeartbeat?> FindHeartbeatAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ReadHeartbeatAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            return null;
        }
    }

    /// <inheritdoc cref="LogHeartbeat.Extend"/>
    public async Task<SegmentManifest> ExtendAsync(SegmentManifest segment, CancellationToken cancellationToken) =>
        (await FindHeartbeatAsync(cancellationToken).ConfigureAwait(false))?.Extend(segment) ?? segment;

    public Task WriteHeartbeatAsync(LogHeartbeat heartbeat, BackupKey? key, CancellationToken cancellationToken) =>
        storage.ReplaceAsync($"{Name}/{LogHeartbeat.Name}",
            ManifestEnvelope.Seal(heartbeat, BackupJson.Default.LogHeartbeat, key), cancellationToken);

    /// <summary>Verifies the checksums of segments, and that each one continues the previous one.</summary>
    /// <exception cref="KvBackupException">A segment is missing, corrupt or out of sequence.</exception>
    public async IAsyncEnumerable<SegmentManifest> CheckAsync(long first, long last,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        SegmentManifest? previous = null;
        for (var next = first; next <= last; next += ConcurrentReads)
        {
            var reads = Enumerable.Range(0, (int)Math.Min(ConcurrentReads, last - next + 1))
                .Select(i => CheckOneAsync(next + i));
            foreach (var segment in await Task.WhenAll(reads).ConfigureAwait(false))
            {
                if (previous is not null && !segment.Follows(previous)) throw OutOfSequence(segment.Number);
                yield return previous = segment;
            }
        }

        async Task<SegmentManifest> CheckOneAsync(long number)
        {
            var segment = await ReadAsync(number, cancellationToken).ConfigureAwait(false);
            await Files.ReadFileAsync(segment.File, cancellationToken).ConfigureAwait(false);
            return segment;
        }
    }

    /// <summary>
    /// Finds the first segment that satisfies a condition, by binary search. The condition must hold for
    /// <paramref name="last"/> and for every segment after one that satisfies it.
    /// </summary>
    public async Task<SegmentManifest> SearchAsync(long first, SegmentManifest last, Func<SegmentManifest,
        bool> condition,
        CancellationToken cancellationToken)
    {
        while (first < last.Number)
        {
            var middle = await ReadAsync((first + last.Number) / 2, cancellationToken).ConfigureAwait(false);
            if (condition(middle)) last = middle;
            else first = middle.Number + 1;
        }
        return last;
    }

    /// <summary>Writes the manifest of a segment, which makes the segment part of the log.</summary>
    public Task AppendAsync(SegmentManifest segment, BackupKey? key, CancellationToken cancellationToken) =>
        storage.CreateAsync($"{Name}/{ManifestName(segment.Number)}",
            ManifestEnvelope.Seal(segment, BackupJson.Default.SegmentManifest, key), cancellationToken);

    /// <summary>
    /// Deletes the segments before the given number. It starts with the oldest segment and deletes each manifest before
    /// its data file, so the remaining segments always form a valid log.
    /// </summary>
    public async Task DeleteBeforeAsync(long kept, CancellationToken cancellationToken)
    {
        var files = await ListFilesAsync(first: 0, cancellationToken).ConfigureAwait(false);
        if (kept == long.MaxValue)
            await Files.DeleteFileAsync(LogHeartbeat.Name, cancellationToken).ConfigureAwait(false);
        foreach (var number in files.Keys.Where(number => number < kept).Order())
            foreach (var (extension, kind) in Extensions)
                if (kind == SegmentFiles.Manifest || files[number].HasFlag(kind))
                    await Files.DeleteFileAsync($"{number:D10}{extension}", cancellationToken).ConfigureAwait(false);
    }

    public KvBackupException OutOfSequence(long number) =>
        Corruption.Of(Files.PathOf(ManifestName(number)), "it does not continue the previous segment");
}
