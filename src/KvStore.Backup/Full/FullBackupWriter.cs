using System.Text.Json;
using KvStore.Backup.Clusters;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Backup.Full;

/// <summary>
/// Fills a backup's folder, range by range and file by file. After each file it is noted how far it is, so that a
/// backup that was stopped goes on there: at the same moment of the range if the cluster still has that, else with the
/// range from its beginning.
/// </summary>
internal sealed class FullBackupWriter(IBackupCluster cluster, BackupFolder folder, BackupManifest begun,
    BackupKey? key,
    TimeProvider time)
{
    /// <summary>What is lost at most when a backup is stopped, and what a file takes of memory.</summary>
    private const long TextBytesMax = 16 << 20;

    private readonly BackupFileReader _files = new(folder, key);
    private BackupManifest _manifest = begun;

    /// <param name="bytesPerSecondMax">0: no limit.</param>
    /// <param name="tell">Takes lines about the progress.</param>
    /// <param name="cancellationToken">Stops it; it can be gone on with.</param>
    public async Task<BackupManifest> RunAsync(long bytesPerSecondMax, Action<string> tell,
        CancellationToken cancellationToken)
    {
        var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        var places = map.Ranges.ToDictionary(place => place.Id);
        var total = 0L;
        foreach (var range in _manifest.Ranges.Where(range => !range.Complete))
            total += await MeasureAsync(places[range.Range], cancellationToken).ConfigureAwait(false);
        var pace = new ProgressMeter(time, total, bytesPerSecondMax, tell);
        for (var i = 0; i < _manifest.Ranges.Count; i++)
            while (!_manifest.Ranges[i].Complete)
                await ReadRangeAsync(i, places[_manifest.Ranges[i].Range], pace, cancellationToken)
                    .ConfigureAwait(false);
        await WriteLeasesAsync(cancellationToken).ConfigureAwait(false);
        if (_manifest.Ranges.Count == map.Ranges.Count) await WriteUsersAsync(cancellationToken).ConfigureAwait(false);
        var leaseNumber = await FindLeaseNumberAsync(map, cancellationToken).ConfigureAwait(false);
        _manifest = _manifest with { Finished = time.GetUtcNow(), LeaseNumber = leaseNumber };
        await folder.FinishAsync(_manifest, key, cancellationToken).ConfigureAwait(false);
        return _manifest;
    }

    /// <summary>The bytes that a range holds.</summary>
    private async Task<long> MeasureAsync(KvRangePlace place, CancellationToken cancellationToken)
    {
        await foreach (var part in cluster.ReadRangeAsync(place, 0, default, cancellationToken).ConfigureAwait(false))
            return part.RangeBytes;
        return 0;
    }

    /// <summary>Reads what is left of a range, or gives up the moment at which it was begun.</summary>
    private async Task ReadRangeAsync(int index, KvRangePlace place, ProgressMeter pace,
        CancellationToken cancellationToken)
    {
        var range = _manifest.Ranges[index];
        try
        {
            await ReadRangeAsync(index, range, place, pace, cancellationToken).ConfigureAwait(false);
        }
        catch (KvCompactedException)
        {
            var given = _manifest.Files.Where(file => file.Range == range.Range).ToList();
            _manifest.Files.RemoveAll(given.Contains);
            await NoteAsync(index, range with { Revision = 0 }, cancellationToken).ConfigureAwait(false);
            foreach (var file in given)
                await folder.DeleteFileAsync(file.Name, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task ReadRangeAsync(int index, BackupRange range, KvRangePlace place, ProgressMeter pace,
        CancellationToken cancellationToken)
    {
        var start = await EndOfFilesAsync(range, cancellationToken).ConfigureAwait(false);
        var parts =
            cluster.ReadRangeAsync(place, range.Revision, start, cancellationToken).GetAsyncEnumerator(
                cancellationToken);
        await using var _ = parts.ConfigureAwait(false);
        for (var more = true; more;)
        {
            using var writer = new BackupFileWriter(folder, $"{_manifest.Files.Count + 1:000000}.jsonl.gz", key);
            using var lines = new JsonLines(writer.Lines);
            var (keys, bytes) = (0L, 0L);
            while (bytes < TextBytesMax && (more = await parts.MoveNextAsync().ConfigureAwait(false)))
            {
                if (range.Revision == 0)
                    range = range with { Revision = parts.Current.Revision, At = time.GetUtcNow() };
                var length = 0L;
                foreach (var entry in parts.Current.Entries)
                {
                    BackupEntry.Write(lines.Begin(), entry);
                    lines.End();
                    length += entry.Key.Length + entry.Value.Length;
                }
                keys += parts.Current.Entries.Count;
                bytes += length;
                await pace.DoneAsync(length, cancellationToken).ConfigureAwait(false);
            }
            await KeepAsync(writer, range.Range, keys, cancellationToken).ConfigureAwait(false);
            await NoteAsync(index, range with { Complete = !more }, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Behind the last key of a range that stands in files already.</summary>
    private async Task<KvBytes> EndOfFilesAsync(BackupRange range, CancellationToken cancellationToken)
    {
        if (_manifest.Files.LastOrDefault(file => file.Range == range.Range) is not { } last) return default;
        KvBytes end = default;
        await using var text = await _files.OpenAsync(last, cancellationToken).ConfigureAwait(false);
        foreach (var entry in BackupEntry.ReadAll(text, range.Keyspace)) end = KvRange.Single(entry.Key).End;
        return end;
    }

    /// <summary>After the keys, so that every lease that one of them names is there, unless it has ended.</summary>
    private async Task WriteLeasesAsync(CancellationToken cancellationToken)
    {
        const int AskedTogether = 64;
        using var writer = new BackupFileWriter(folder, BackupManifest.LeasesName, key);
        var count = 0L;
        await foreach (var leases in cluster.ListLeasesAsync(cancellationToken).Chunk(AskedTogether)
            .WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            foreach (var lease in await Task.WhenAll(leases.Select(id => cluster.FindLeaseAsync(id, cancellationToken)))
                .ConfigureAwait(false))
            {
                if (lease is null) continue;
                await JsonSerializer.SerializeAsync(writer.Lines, lease, BackupJson.Default.BackupLease,
                    cancellationToken).ConfigureAwait(false);
                writer.Lines.WriteByte((byte)'\n');
                count++;
            }
        }
        await KeepAsync(writer, 0, count, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Each group numbers its leases: a new one tells how far it is.</summary>
    private async Task<ulong> FindLeaseNumberAsync(KvClusterMap map, CancellationToken cancellationToken)
    {
        var newest = 0UL;
        foreach (var place in map.Ranges.DistinctBy(place => place.Group))
        {
            var near = place.Keys.Start.Length > 0 ? place.Keys.Start : "\0";
            var lease =
                await cluster.GrantAsync(KvLeases.TimeToLiveMin, place.Keyspace, near, cancellationToken)
                    .ConfigureAwait(false);
            newest = Math.Max(newest, LeaseNumbers.Of(lease));
        }
        return newest;
    }

    private async Task WriteUsersAsync(CancellationToken cancellationToken)
    {
        var users = await cluster.ExportUsersAsync(cancellationToken).ConfigureAwait(false);
        using var writer = new BackupFileWriter(folder, BackupManifest.UsersName, key);
        writer.Lines.Write(users);
        await KeepAsync(writer, 0, users.Length > 0 ? 1 : 0, cancellationToken).ConfigureAwait(false);
    }

    private async Task KeepAsync(BackupFileWriter writer, ulong range, long count, CancellationToken cancellationToken)
    {
        if (count > 0)
            _manifest.Files.Add(await writer.CompleteAsync(range, count, cancellationToken).ConfigureAwait(false));
    }

    private Task NoteAsync(int index, BackupRange range, CancellationToken cancellationToken)
    {
        _manifest.Ranges[index] = range;
        return folder.WriteProgressAsync(_manifest, key, cancellationToken);
    }
}
