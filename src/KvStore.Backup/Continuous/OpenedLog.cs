using System.Security.Cryptography;
using System.Text;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Full;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Continuous;

/// <summary>A log for which the cluster holds history: one that is gone on with, or a new one.</summary>
/// <param name="Folder">Where it is.</param>
/// <param name="Last">Its last segment; of a new one number 0, which is never written.</param>
/// <param name="Key">Of its files.</param>
/// <param name="Hold">Who this process is to the cluster.</param>
/// <param name="Map">The cluster.</param>
internal sealed record OpenedLog(LogFolder Folder, LogSegment Last, BackupKey? Key, KvHistoryHold Hold,
    KvClusterMap Map)
{
    /// <exception cref="KvBackupException">The key or a keyspace is wrong, or the cluster too old.</exception>
    public static async Task<OpenedLog> InAsync(IBackupStorage storage, IBackupCluster cluster,
        ContinuousBackupSettings options,
        TimeProvider time, Action<string> tell, CancellationToken cancellationToken)
    {
        var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        RequiredClusterVersion.Require(map, "backups run");
        var places = PendingBackup.RangesOf(map, options.Keyspaces);
        var run = (ulong)(time.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalMicroseconds;
        var newest = await NewestAsync(storage, options.Key, cancellationToken).ConfigureAwait(false);
        if (newest is var (folder, last) && last.ClusterId == map.ClusterId)
        {
            var key = folder.Files.Open(last, options.Key);
            var stopped = new OpenedLog(folder, last, key, new KvHistoryHold(last.Name, last.Log, run), map);
            stopped.RequireSame(places, options.Key);
            if (await stopped.ObstacleAsync(cluster, places, cancellationToken).ConfigureAwait(false) is not { } why)
                return stopped;
            tell($"{folder.Files.Path} ends at {RecoveryPoints.Format(last.Written)}, and a new log begins after a gap: {why}");
        }
        var hold = new KvHistoryHold(newest?.Last.Name ?? NameFor(storage), run, run);
        var ranges = new List<LogRange>();
        foreach (var place in places)
        {
            var mark = await cluster.History.BeginAsync(place, hold, cancellationToken).ConfigureAwait(false);
            ranges.Add(new LogRange(place.Id, place.Keyspace, mark.Revision, mark.Revision, mark.Second));
        }
        var (now, newKey) = (time.GetUtcNow(), options.Key is null ? null : BackupKey.New(options.Key));
        var before =
            new LogSegment(BackupManifest.CurrentFormat, map.ClusterId, hold.Name, hold.Log, now, newKey?.Wrapped,
                newest?.Last.PromisedSeconds ?? 0, Number: 0, now, ranges, new BackupFile("", 0, 0, 0, ""));
        return new OpenedLog(new LogFolder(storage, BackupFolder.NameAt(now), options.Key), before, newKey, hold, map);
    }

    /// <summary>The name under which a cluster holds history for a place. It stays when the files are moved.</summary>
    public static async Task<string> NameAsync(IBackupStorage storage, CancellationToken cancellationToken) =>
        (await NewestAsync(storage, null, cancellationToken).ConfigureAwait(false))?.Last.Name ?? NameFor(storage);

    /// <summary>The same for one who died before he wrote anything, so that he leaves no hold behind.</summary>
    private static string NameFor(IBackupStorage storage)
    {
        var place = storage.PathOf("");
        if (storage is DirectoryStorage) place = $"{Environment.MachineName}:{Path.GetFullPath(place)}";
        var word = string.Concat(Path.GetFileName(place.TrimEnd('/')).Where(char.IsAsciiLetterOrDigit).Take(32));
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(place)), 0, 4);
        return word == "" ? hash : $"{word}-{hash}";
    }

    private static async Task<(LogFolder Folder, LogSegment Last)?> NewestAsync(IBackupStorage storage, byte[]? given,
        CancellationToken cancellationToken)
    {
        var logs = await LogFolder.InAsync(storage, given, cancellationToken).ConfigureAwait(false);
        foreach (var log in Enumerable.Reverse(logs))
            if (await log.LastAsync(cancellationToken).ConfigureAwait(false) is { } last) return (log, last);
        return null;
    }

    private void RequireSame(List<KvRangePlace> places, byte[]? given)
    {
        var keyspaces = Last.Ranges.Select(range => range.Keyspace).Distinct().ToList();
        var differs = Key is null && given is not null ? "is not encrypted"
            : keyspaces.SequenceEqual(places.Select(place => place.Keyspace).Distinct()) ? null
            : $"is of the keyspaces {string.Join(',', keyspaces)}";
        if (differs is not null)
            throw new KvBackupException(KvBackupError.InvalidArgument,
                $"{Folder.Files.Path} {differs}: go on in the same way, or take another place");
    }

    /// <summary>Takes the hold over. Null: the cluster has all that the log lacks.</summary>
    private async Task<string?> ObstacleAsync(IBackupCluster cluster, List<KvRangePlace> places,
        CancellationToken cancellationToken)
    {
        if (!places.Select(place => place.Id).SequenceEqual(Last.Ranges.Select(range => range.Range)))
            return "the cluster has other ranges";
        try
        {
            foreach (var (place, saved) in places.Zip(Last.Ranges))
            {
                var mark =
                    await cluster.History.AdvanceAsync(place, Hold, new(saved.Through, 0), cancellationToken)
                        .ConfigureAwait(false);
                // The hold is ahead of a log that has lost its last files.
                await cluster.History.ReadAsync(place, saved.Through, mark.Revision, cancellationToken)
                    .AnyAsync(cancellationToken).ConfigureAwait(false);
            }
            return null;
        }
        catch (KvException e) when (e is KvNotFoundException or KvCompactedException or KvFutureRevisionException)
        {
            return e.Message;
        }
    }
}
