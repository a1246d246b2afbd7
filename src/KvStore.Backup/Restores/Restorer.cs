using System.Text.Json;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Backup.Restores;

/// <summary>
/// Puts the keys of a backup into a cluster. It reads from the newest segment back to the full backup and takes the
/// first word on each key: so each is written once, nobody sees an older value, and a second run does no harm.
/// </summary>
internal sealed class Restorer
{
    /// <summary>For a lease that lived at the moment, and had ended before the backup could ask for it.</summary>
    private static readonly TimeSpan UnknownLeaseTime = TimeSpan.FromMinutes(1);

    private readonly IBackupCluster _cluster;
    private readonly RestoreTarget _target;
    private readonly TimeProvider _time;
    private readonly RestoreMarker _place;
    private readonly EntryBatcher _writer;
    /// <summary>Keys of the target that a segment has written or deleted.</summary>
    private readonly HashSet<(string Keyspace, KvBytes Key)> _decided = [];
    private readonly Dictionary<string, BackupLease> _leases = [];
    private readonly Dictionary<string, KvLeaseId> _granted = [];
    /// <summary>Null: that of a full backup alone, which is another one for each range.</summary>
    private DateTimeOffset? _moment;

    public Restorer(IBackupCluster cluster, RestoreTarget target, TimeProvider time)
    {
        (_cluster, _target, _time) = (cluster, target, time);
        _place = new RestoreMarker(cluster, target, time);
        _writer = new EntryBatcher(PutAsync);
    }

    /// <returns>How many keys were restored.</returns>
    /// <exception cref="KvBackupException">There are keys where the backup's are to go: nothing was changed.</exception>
    public async Task<long> RunAsync(RestoreSource source, Action<string> tell, CancellationToken cancellationToken)
    {
        source = await _place.BeginAsync(source, tell, cancellationToken).ConfigureAwait(false);
        _moment = source.At is { } at
            ? DateTimeOffset.FromUnixTimeSeconds(at) : source.Segments.LastOrDefault()?.Written;
        if (source is { At: null, Segments: [.., var last] })
            tell($"restoring all that is saved: every write before {RecoveryPoints.Format(last.Until)}");
        var isDone = false;
        try
        {
            await RestoreAsync(source, tell, cancellationToken).ConfigureAwait(false);
            await _place.EndAsync(cancellationToken).ConfigureAwait(false);
            isDone = true;
            return _writer.Written;
        }
        finally
        {
            if (!isDone) tell($"the restore is not finished after {_writer.Written} keys; the same command goes on");
        }
    }

    private async Task RestoreAsync(RestoreSource source, Action<string> tell, CancellationToken cancellationToken)
    {
        var keyspaces = source.Full.Ranges.ToDictionary(range => range.Range, range => range.Keyspace);
        var files = source.Full.Files.FindAll(file => file.Range != 0 && _target.Takes(keyspaces[file.Range]));
        var bytes = files.Sum(file => file.Bytes) + source.Segments.Sum(segment => segment.File.Bytes);
        var pace = new ProgressMeter(_time, bytes, bytesPerSecondMax: 0, tell);
        var reader = new BackupFileReader(source.Folder, source.Key);
        if (source.Full.Files.Find(file => file.Name == BackupManifest.LeasesName) is { } leases)
            ReadLeases(await reader.OpenAsync(leases, cancellationToken).ConfigureAwait(false));
        foreach (var segment in Enumerable.Reverse(source.Segments))
        {
            var lines = await source.ReadAsync(segment, cancellationToken).ConfigureAwait(false);
            lines.Leases.ForEach(Learn);
            var writes =
                lines.Writes.Where(write => _target.Takes(write.Key.Keyspace)
                    && _target.NameOf(write.Key.Key) is not null && _decided.Add(write.Key) && write.Value.Version > 0);
            await WriteAsync(writes.Select(write => write.Value),
                source.Log!.Files.PathOf(segment.File.Name), cancellationToken).ConfigureAwait(false);
            await pace.DoneAsync(segment.File.Bytes, cancellationToken).ConfigureAwait(false);
        }
        foreach (var file in files)
        {
            var keyspace = keyspaces[file.Range];
            await using var text = await reader.OpenAsync(file, cancellationToken).ConfigureAwait(false);
            var entries = BackupEntry.ReadAll(text, keyspace)
                .Where(entry => !_decided.Contains((keyspace, entry.Key)))
                // Its lease ended while the backup was taken, and so did the key. A log says that itself.
                .Where(entry => entry.Lease is null || _moment is not null || _leases.ContainsKey(entry.Lease));
            await WriteAsync(entries, source.Folder.PathOf(file.Name), cancellationToken).ConfigureAwait(false);
            await pace.DoneAsync(file.Bytes, cancellationToken).ConfigureAwait(false);
        }
    }

    private void ReadLeases(Stream content)
    {
        using var text = new StreamReader(content);
        while (text.ReadLine() is { } line)
            Learn(JsonSerializer.Deserialize(line, BackupJson.Default.BackupLease)!);
    }

    private void Learn(BackupLease lease)
    {
        if (!_leases.TryGetValue(lease.Lease, out var known) || known.At < lease.At) _leases[lease.Lease] = lease;
    }

    private async Task WriteAsync(IEnumerable<BackupEntry> entries, string path, CancellationToken cancellationToken)
    {
        try
        {
            foreach (var entry in entries)
            {
                var keyspace = _target.Into ?? entry.Keyspace;
                if (_target.NameOf(entry.Key) is not { } name || _place.IsMark(keyspace, name)) continue;
                if (entry.Lease is { } lease && !_granted.ContainsKey(lease))
                    _granted[lease] = await _cluster.GrantAsync(TimeLeft(lease), keyspace, name, cancellationToken)
                        .ConfigureAwait(false);
                await _writer.AddAsync(entry with { Keyspace = keyspace, Key = name }, cancellationToken)
                    .ConfigureAwait(false);
            }
            await _writer.FlushAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            throw new KvBackupException(KvBackupError.Failed, $"{path}: {e.Message}", e);
        }
    }

    private TimeSpan TimeLeft(string lease)
    {
        var left = _leases.TryGetValue(lease, out var known) ? known.LeftAt(_moment ?? known.At) : UnknownLeaseTime;
        return left > KvLeases.TimeToLiveMin ? left : KvLeases.TimeToLiveMin;
    }

    private async Task PutAsync(BackupEntry entry, CancellationToken cancellationToken)
    {
        var lease = entry.Lease is null ? KvLeaseId.None : _granted[entry.Lease];
        try
        {
            await _cluster.PutAsync(entry.Keyspace, entry.Key, entry.Value,
                new KvWriteOptions { Version = entry.Version, Lease = lease }, cancellationToken).ConfigureAwait(false);
        }
        catch (KvLeaseNotFoundException)
        {
            // What was left of its lease has passed during the restore: the key has ended with it.
        }
    }
}
