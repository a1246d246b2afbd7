using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Backup.Full;

/// <summary>A backup that is being taken: a new one, or one that was stopped. No other kvctl works on it.</summary>
internal sealed record PendingBackup(BackupFolder Folder, BackupManifest Manifest, BackupKey? Key,
    IAsyncDisposable Hold)
    : IAsyncDisposable
{
    /// <summary>
    /// So long after it was stopped a backup is gone on with. One that has waited for longer would be of very different
    /// moments.
    /// </summary>
    public static readonly TimeSpan GoneOnWithin = TimeSpan.FromHours(1);

    /// <param name="storage">Where backups are kept.</param>
    /// <param name="map">The cluster.</param>
    /// <param name="keyspaces">Null: all.</param>
    /// <param name="given">The user's key; null: the files are not encrypted.</param>
    /// <param name="now">The time.</param>
    /// <param name="notBefore">One that was begun earlier is not gone on with.</param>
    /// <param name="cancellationToken">Stops it.</param>
    /// <exception cref="KvBackupException">There is no such keyspace, or another kvctl is at it.</exception>
    public static async Task<PendingBackup> InAsync(IBackupStorage storage, KvClusterMap map, string[]? keyspaces,
        byte[]? given, DateTimeOffset now, DateTimeOffset notBefore, CancellationToken cancellationToken)
    {
        var ranges =
            RangesOf(map, keyspaces).ConvertAll(place => new BackupRange(place.Id, place.Keyspace, 0, default, false));
        var listing = await storage.ListAsync("", cancellationToken).ConfigureAwait(false);
        foreach (var folder in (listing?.Folders ?? []).Select(name => new BackupFolder(storage, name)))
        {
            if (await folder.ReadProgressAsync(cancellationToken).ConfigureAwait(false) is not { } stopped
                || now - stopped.Written > GoneOnWithin || stopped.Manifest.Started < notBefore
                || stopped.Manifest.ClusterId != map.ClusterId
                || !stopped.Manifest.Ranges.Select(range => range.Range).SequenceEqual(ranges.Select(r => r.Range))
                || stopped.Manifest.Key is null != given is null)
                continue;
            return new PendingBackup(folder, stopped.Manifest, folder.Open(stopped.Manifest, given),
                await folder.ClaimAsync(cancellationToken).ConfigureAwait(false));
        }
        var key = given is null ? null : BackupKey.New(given);
        var begun =
            new BackupManifest(BackupManifest.CurrentFormat, map.ClusterId, now, null, key?.Wrapped, 0, ranges, []);
        var created = new BackupFolder(storage, BackupFolder.NameAt(now));
        return new PendingBackup(created, begun, key,
            await created.ClaimAsync(cancellationToken).ConfigureAwait(false));
    }

    /// <summary>The ranges of some keyspaces; of all when none is named.</summary>
    /// <exception cref="KvBackupException">There is no such keyspace.</exception>
    public static List<KvRangePlace> RangesOf(KvClusterMap map, string[]? keyspaces) =>
        keyspaces?.FirstOrDefault(name => map.Ranges.All(place => place.Keyspace != name)) is { } unknown
            ? throw new KvBackupException(KvBackupError.NotFound, $"there is no keyspace '{unknown}'")
            : [.. map.Ranges.Where(place => keyspaces is null || keyspaces.Contains(place.Keyspace))];

    public ValueTask DisposeAsync() => Hold.DisposeAsync();
}
