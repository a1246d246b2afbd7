using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;

namespace KvStore.Backup.Full;

/// <summary>
/// Copies the snapshot of one range into data files. An interrupted copy resumes at the same revision after the last
/// stored key. If the cluster has compacted that revision, a range with its own snapshot is copied again from a new
/// snapshot. If all ranges share a snapshot, the error is rethrown, because all ranges must be copied again.
/// </summary>
internal sealed class RangeSnapshotWriter(IBackupCluster cluster, PendingBackup backup, ProgressMeter meter,
    TimeProvider time)
{
    /// <summary>
    /// The maximum bytes of keys and values per file. It bounds the memory of a reader and the work lost in a crash.
    /// </summary>
    private const long FileBytesMax = 16 << 20;

    public async Task WriteAsync(KvRangePlace place, CancellationToken cancellationToken)
    {
        while (backup.Manifest.Ranges.Single(range => range.Range == place.Id) is { Complete: false } range)
        {
            try
            {
                await CopyAsync(range, place, cancellationToken).ConfigureAwait(false);
            }
            catch (KvCompactedException) when (backup.Manifest.Snapshot is null)
            {
                await backup.RestartAsync(range, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private async Task CopyAsync(BackupRange range, KvRangePlace place, CancellationToken cancellationToken)
    {
        var start = await FindResumeKeyAsync(range, cancellationToken).ConfigureAwait(false);
        using var writer = new BackupFileWriter(backup.Folder, backup.Key);
        var (keys, bytes) = (0L, 0L);
        await foreach (var part in cluster.ReadRangeAsync(place, range.Revision, start, cancellationToken)
            .ConfigureAwait(false))
        {
            if (range.Revision == 0) range = range with { Revision = part.Revision, At = time.GetUtcNow() };
            var length = Write(writer, part.Entries, time.GetUtcNow());
            (keys, bytes) = (keys + part.Entries.Count, bytes + length);
            await meter.AddAsync(length, cancellationToken).ConfigureAwait(false);
            if (bytes >= FileBytesMax) await StoreAsync(range).ConfigureAwait(false);
        }
        await StoreAsync(range with { Complete = true }).ConfigureAwait(false);

        async Task StoreAsync(BackupRange state)
        {
            var file = keys == 0 ? null
                : await writer.StoreAsync(backup.NextFileName(), state.Range, keys, cancellationToken)
                    .ConfigureAwait(false);
            await backup.RecordAsync(state, file, cancellationToken).ConfigureAwait(false);
            (keys, bytes) = (0, 0);
        }
    }

    /// <returns>The length of the keys and values.</returns>
    private static long Write(BackupFileWriter writer, IReadOnlyList<KvEntry> entries, DateTimeOffset now)
    {
        var length = 0L;
        foreach (var entry in entries)
        {
            BackupEntry.Write(writer.BeginLine(), entry, now);
            writer.EndLine();
            length += entry.Key.Length + entry.Value.Length;
        }
        return length;
    }

    /// <summary>Returns the first key after those that are already stored, or the empty key.</summary>
    private async Task<KvBytes> FindResumeKeyAsync(BackupRange range, CancellationToken cancellationToken)
    {
        if (backup.Manifest.Files.FindLast(file => file.Range == range.Range) is not { } last) return default;
        var content = await backup.Folder.ReadFileAsync(last, cancellationToken).ConfigureAwait(false);
        return KvRange.Single(content.ReadLines(backup.Key, json => BackupEntry.Read(json, range.Keyspace)).Last().Key)
            .End;
    }
}
