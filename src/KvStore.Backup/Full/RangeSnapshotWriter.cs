using KvStore.Backup.Clusters;
using KvStore.Backup.Encryption;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;

namespace KvStore.Backup.Full;

/// <summary>
/// Copies the snapshot of one range into data files. An interrupted copy resumes at the same revision after the last
/// stored file.
/// </summary>
internal sealed class RangeSnapshotWriter(IBackupCluster cluster, PendingBackup backup, ProgressMeter meter,
    TimeProvider time)
{
    /// <summary>
    /// The maximum bytes of keys and values per file. It bounds the memory of a reader and the work lost in a crash.
    /// </summary>
    private const long FileBytesMax = 16 << 20;

    /// <exception cref="KvCompactedException">The cluster no longer has the snapshot.</exception>
    public async Task WriteAsync(KvRangePlace place, CancellationToken cancellationToken)
    {
        var range = backup.Manifest.Ranges.Single(each => each.Range == place.Id);

        // Files without a resume token were stored through a client that provides none.
        if (range.Resume is null && backup.Manifest.Files.Exists(file => file.Range == range.Range))
            await backup.RestartAsync(range, cancellationToken).ConfigureAwait(false);
        using var writer = new BackupFileWriter(backup.Folder, backup.Key);
        var (keys, bytes) = (0L, 0L);
        var isEtcd = backup.Manifest.Definitions?.IsEtcd(range.Keyspace) == true;
        await foreach (var part in cluster
            .ReadRangeUnorderedAsync(place, range.Revision, Decrypt(range.Resume), cancellationToken)
            .ConfigureAwait(false))
        {
            var length = Write(writer, part.Entries, time.GetUtcNow(), isEtcd);
            (keys, bytes) = (keys + part.Entries.Count, bytes + length);
            await meter.AddAsync(length, cancellationToken).ConfigureAwait(false);
            if (bytes >= FileBytesMax)
                await StoreAsync(range with { Resume = Encrypt(part.Resume) }).ConfigureAwait(false);
        }
        await StoreAsync(range with { Complete = true, Resume = null }).ConfigureAwait(false);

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
    private static long Write(BackupFileWriter writer, IReadOnlyList<KvEntry> entries, DateTimeOffset now, bool isEtcd)
    {
        var length = 0L;
        foreach (var entry in entries)
        {
            var json = writer.BeginLine();
            BackupEntry.Write(json, entry, now);
            if (isEtcd) BackupEntry.WriteRevisions(json, entry);
            writer.EndLine();
            length += entry.Key.Length + entry.Value.Length;
        }
        return length;
    }

    private byte[]? Encrypt(KvBytes token) =>
        token.Length == 0 ? null : backup.Key is { } key ? FileCipher.Encrypt(token.Span, key) : token.ToArray();

    private byte[] Decrypt(byte[]? token)
    {
        try
        {
            return token is not null && backup.Key is { } key ? FileCipher.Decrypt(token, key) : token ?? [];
        }
        catch (Exception e) when (Corruption.IsDecodingFailure(e))
        {
            throw Corruption.Of(backup.Folder.PathOf(BackupFolder.ProgressName), "it cannot be decrypted", e);
        }
    }
}
