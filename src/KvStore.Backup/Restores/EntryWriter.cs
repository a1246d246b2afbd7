using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>
/// Writes the batches of a restore, and reports each key that conflicts with a client's write or with an index.
/// Thread-safe.
/// </summary>
/// <remarks>
/// Where clients may write, a transaction creates keys only if they are missing. The conflict check depends on no
/// earlier run, so a repeated restore finds the same conflicts.
/// </remarks>
/// <param name="cluster">The target cluster.</param>
/// <param name="target">The restored keys. No client writes during the restore of a whole cluster.</param>
/// <param name="restoreLock">Provides the fence of all writes.</param>
/// <param name="progress">Records the written keys.</param>
/// <param name="leases">The lease in the target cluster that replaces each lease of the source cluster.</param>
/// <param name="notices">Receives a warning for each conflict.</param>
internal sealed class EntryWriter(IBackupCluster cluster, RestoreTarget target, RestoreLock restoreLock,
    RestoreProgress progress, IReadOnlyDictionary<string, KvLeaseId> leases, Notices notices)
{
    /// <summary>A larger entry gets a transaction of its own, so that no request exceeds its limit.</summary>
    private const int SharedEntryBytesMax = 256 << 10;

    private long _conflicts;
    private string? _firstConflict;

    /// <summary>Writes entries of one file that are sorted by key.</summary>
    public async Task WriteAsync(string file, IReadOnlyList<BackupEntry> batch, CancellationToken cancellationToken)
    {
        if (!target.IsWholeCluster)
        {
            var creations = SplitIntoTransactions(batch).Select(part => CreateAsync(file, part, cancellationToken));
            await Task.WhenAll(creations).ConfigureAwait(false);
        }
        else if (await TryLoadAsync(batch, cancellationToken).ConfigureAwait(false))
            await progress.RecordAsync(file, batch, cancellationToken).ConfigureAwait(false);
        else await WriteMissingAsync(batch, cancellationToken).ConfigureAwait(false);
    }

    /// <param name="keys">The number of keys in the finished restore, including those with conflicts.</param>
    public void ThrowIfConflicts(long keys)
    {
        if (_conflicts == 0) return;
        throw new KvBackupException(KvBackupError.Conflict,
            $"the restore has finished, but {_conflicts} of its {keys} keys conflict with other data, and the logged "
            + "warnings name them. To read a key's saved value, restore it under another name (kvctl: --prefix KEY "
            + $"--as NAME). The first conflict: {_firstConflict}");
    }

    /// <summary>
    /// A key is also written alone if its lease may have expired, or if it comes from an etcd keyspace, whose clients
    /// order keys by their revisions.
    /// </summary>
    private static IEnumerable<IReadOnlyList<BackupEntry>> SplitIntoTransactions(IReadOnlyList<BackupEntry> batch)
    {
        var byIsAlone = batch.ToLookup(entry => entry.Lease is not null || entry.ModRevision != 0
            || entry.Key.Length + entry.Value.Length > SharedEntryBytesMax);
        return byIsAlone[false].Chunk(Math.Max(1, batch.Count)).Concat(byIsAlone[true].Chunk(1));
    }

    /// <summary>
    /// Creates those of the keys that are missing. Only a transaction that has written nothing is repeated, so a key
    /// that a client deletes after its restore does not return.
    /// </summary>
    private async Task CreateAsync(string file, IReadOnlyList<BackupEntry> entries, CancellationToken cancellationToken)
    {
        if (await TryCreateAsync(file, entries, cancellationToken).ConfigureAwait(false)) return;

        var missing = await FindMissingAsync(entries, cancellationToken).ConfigureAwait(false);
        if (missing.Count == 0) return;
        var partSize = missing.Count < entries.Count ? missing.Count : (missing.Count + 1) / 2;
        await Task.WhenAll(missing.Chunk(partSize).Select(part => CreateAsync(file, part, cancellationToken)))
            .ConfigureAwait(false);
    }

    /// <returns>False if a key exists, or if several entries were refused together. Nothing was then written.</returns>
    private async Task<bool> TryCreateAsync(string file, IReadOnlyList<BackupEntry> entries,
        CancellationToken cancellationToken)
    {
        var first = entries[0];
        try
        {
            var lease = first.Lease is null ? default : leases[first.Lease];
            return await progress.TryCreateAsync(file, entries, lease, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (entries.Count > 1 && !e.OutcomeUnknown
            && (IsRefusedByIndex(e) || e is KvInvalidArgumentException or KvPreconditionFailedException))
        {
            // The entries of an index may also have made the transaction too large.
            return false;
        }
        catch (KvException e) when (IsRefusedByIndex(e))
        {
            Report(first, $"is not restored: {e.Message}");
            return true;
        }
        catch (KvLeaseNotFoundException)
        {
            // Skip the key. Its lease has expired during the restore, so the key would have been deleted by now.
            return true;
        }
    }

    private static bool IsRefusedByIndex(KvException error) =>
        error.Reason is KvErrorReason.UniqueViolation or KvErrorReason.NotIndexable;

    private async Task WriteMissingAsync(IReadOnlyList<BackupEntry> batch, CancellationToken cancellationToken)
    {
        var missing = await FindMissingAsync(batch, cancellationToken).ConfigureAwait(false);
        if (await TryLoadAsync(missing, cancellationToken).ConfigureAwait(false))
            await FindMissingAsync(missing, cancellationToken).ConfigureAwait(false);
        else
            await Task.WhenAll(missing.Chunk((missing.Count + 1) / 2)
                .Select(half => WriteMissingAsync(half, cancellationToken))).ConfigureAwait(false);
    }

    /// <summary>
    /// Loads the keys in bulk. A key with a lease is written with a separate put, because its lease may have expired.
    /// </summary>
    /// <returns>False if an index has refused one of several entries. The others may have been written.</returns>
    private async Task<bool> TryLoadAsync(IReadOnlyList<BackupEntry> batch, CancellationToken cancellationToken)
    {
        var loads = batch.Where(entry => entry.Lease is null).GroupBy(entry => entry.Keyspace).Select(entries =>
            cluster.LoadAsync(entries.Key, [.. entries.Select(ToLoad)], restoreLock.Fence, cancellationToken));
        var puts = batch.Where(entry => entry.Lease is not null).Select(entry => PutAsync(entry, cancellationToken));
        try
        {
            await Task.WhenAll(loads.Concat(puts)).ConfigureAwait(false);
        }
        catch (KvException e) when (IsRefusedByIndex(e))
        {
            if (batch.Count > 1) return false;
            Report(batch[0], $"is not restored: {e.Message}");
        }
        return true;
    }

    /// <summary>Returns the entries whose keys do not exist, and reports the conflicts of the others.</summary>
    private async Task<List<BackupEntry>> FindMissingAsync(IReadOnlyList<BackupEntry> batch,
        CancellationToken cancellationToken)
    {
        var found = await Task.WhenAll(
            batch.Select(entry => cluster.FindAsync(entry.Keyspace, entry.Key, 0, cancellationToken)))
            .ConfigureAwait(false);
        await Task.WhenAll(batch.Zip(found).Where(pair => pair.Second is not null)
            .Select(pair => CheckAsync(pair.First, pair.Second!.Value, cancellationToken))).ConfigureAwait(false);
        return [.. batch.Where((_, at) => found[at] is null)];
    }

    /// <summary>Reports a key unless it began with the saved value, which clients may then have changed.</summary>
    private async Task CheckAsync(BackupEntry saved, KvEntry current, CancellationToken cancellationToken)
    {
        KvEntry? first = current;
        try
        {
            if (current.CreateRevision != current.ModRevision)
                first = await cluster.FindAsync(saved.Keyspace, saved.Key, current.CreateRevision, cancellationToken)
                    .ConfigureAwait(false);
        }
        catch (KvCompactedException)
        {
            // With the saved version, the restore's put is the last of several writes. Otherwise the value decides.
            if (current.Version == VersionOf(saved)) first = null;
        }
        if (first is { } created && created.Value == saved.Value) return;
        Report(saved, current.Value == saved.Value && target.IsWholeCluster
            ? $"was created by a client at revision {current.CreateRevision}, and the restore has overwritten it"
            : "keeps the value that a client has written");
    }

    private void Report(BackupEntry entry, string conflict)
    {
        var message = $"the key '{entry.Key}' in keyspace '{entry.Keyspace}' {conflict}";
        if (Interlocked.Increment(ref _conflicts) == 1) _firstConflict = message;
        notices.Warn(message);
    }

    public static KvLoadEntry ToLoad(BackupEntry entry) =>
        new(entry.Key, entry.Value) { Version = VersionOf(entry), TimeToLive = entry.TimeToLive };

    private async Task PutAsync(BackupEntry entry, CancellationToken cancellationToken)
    {
        try
        {
            var options = new KvWriteOptions
            {
                Version = VersionOf(entry), Lease = leases[entry.Lease!], Fence = restoreLock.Fence,
            };
            await cluster.PutAsync(entry.Keyspace, entry.Key, entry.Value, options, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (KvLeaseNotFoundException)
        {
            // Skip the key. Its lease has expired during the restore, so the key would have been deleted by now.
        }
    }

    /// <summary>
    /// Caps the version at the maximum that a put can set. The source cluster may have stored a higher version.
    /// </summary>
    private static ulong VersionOf(BackupEntry entry) => Math.Min(entry.Version, long.MaxValue);
}
