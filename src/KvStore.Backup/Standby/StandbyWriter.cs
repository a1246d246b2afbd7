using KvStore.Backup.Clusters;
using KvStore.Backup.Concurrency;
using KvStore.Backup.Files;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Backup.Standby;

/// <summary>Writes the entries and users of a backup to a standby. Not thread-safe.</summary>
internal sealed class StandbyWriter(RoleClaim claim, TimeProvider time)
{
    private const int LeasesPerBatch = 64;

    private byte[]? _users;

    /// <summary>
    /// Reads several sources in parallel, which must have no key in common, and returns when all entries are written.
    /// </summary>
    /// <param name="sources">Each returns entries, in which version 0 deletes the key.</param>
    /// <param name="leases">The leases that the entries refer to.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public async Task WriteAsync(IEnumerable<Func<CancellationToken, Task<IEnumerable<BackupEntry>>>> sources,
        ILookup<string, BackupLease> leases, CancellationToken cancellationToken)
    {
        var (fence, number) = (claim.Role.Fence, ++claim.Batch);
        var batcher = new EntryBatcher(
            (batch, _, token) => Task.WhenAll(batch.GroupBy(entry => entry.Keyspace, entry => Convert(entry, leases))
                .Select(entries => claim.Site.Calls.ReplicateAsync(entries.Key, fence, number, entries, token))), time);
        using var sending = new SemaphoreSlim(1);
        try
        {
            await ParallelLoop.RunAsync(sources, BackupFolder.FilesAtOnce, SendAsync, cancellationToken)
                .ConfigureAwait(false);
        }
        catch
        {
            // Wait for the batches in flight and ignore their errors, so that only the first failure is reported.
            await batcher.DrainAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
        await batcher.DrainAsync().ConfigureAwait(false);

        async Task SendAsync(Func<CancellationToken, Task<IEnumerable<BackupEntry>>> source, CancellationToken stop)
        {
            foreach (var batch in EntryBatcher.Split(await source(stop).ConfigureAwait(false)))
            {
                await sending.WaitAsync(stop).ConfigureAwait(false);
                try
                {
                    await batcher.SendAsync(batch, "", cancellationToken).ConfigureAwait(false);
                }
                finally
                {
                    sending.Release();
                }
            }
        }
    }

    /// <summary>Writes entries with distinct keys.</summary>
    public Task WriteAsync(IEnumerable<BackupEntry> entries, IEnumerable<BackupLease> leases,
        CancellationToken cancellationToken) =>
        WriteAsync([_ => Task.FromResult(entries)], leases.ToLookup(lease => lease.Lease), cancellationToken);

    /// <summary>Writes the collected entries of the etcd keyspaces that still exist, one batch after another.</summary>
    public async Task WriteInOrderAsync(EtcdWrites writes, KeyspaceSet keyspaces, ILookup<string, BackupLease> leases,
        CancellationToken cancellationToken)
    {
        foreach (var batch in keyspaces.Live.Where(keyspace => keyspace.Etcd).SelectMany(writes.BatchesOf))
            await claim.Site.Calls.ReplicateAsync(batch[0].Keyspace, claim.Role.Fence, ++claim.Batch,
                EntryBatcher.Sorted(batch).Select(entry => Convert(entry, leases)), cancellationToken)
                .ConfigureAwait(false);
    }

    /// <summary>
    /// Copies the etcd leases that the log lacks because they have no keys, such as a session between two locks.
    /// </summary>
    public async Task CopyEtcdLeasesAsync(IBackupCluster primary, CancellationToken cancellationToken)
    {
        // The primary is closed to writes meanwhile, so the map is read only if it is needed.
        if (!claim.Position!.Keyspaces.Live.Exists(keyspace => keyspace.Etcd)) return;
        var map = await claim.Site.Cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        foreach (var name in KeyspaceLeases.Keyspaces(map).Where(claim.Position!.Keyspaces.IsEtcd))
        {
            var missing = primary.LeasesOf(name).ListAsync(cancellationToken)
                .Except(claim.Site.Cluster.LeasesOf(name).ListAsync(cancellationToken));
            await foreach (var ids in missing.Chunk(LeasesPerBatch).ConfigureAwait(false))
            {
                var found = await Task.WhenAll(
                    ids.Select(id => KeyspaceLeases.FindAsync(primary, name, id, cancellationToken)))
                    .ConfigureAwait(false);
                await claim.Site.Calls.ReplicateLeasesAsync(name, claim.Role.Fence, ++claim.Batch,
                    found.OfType<BackupLease>().ToDictionary(
                        lease => BackupLease.IdOf(lease.Lease), lease => TimeSpan.FromMilliseconds(lease.TtlMs)),
                    cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Replaces the standby's users and roles, unless they are unchanged or omitted.</summary>
    public async Task WriteUsersAsync(StandbyPosition position, byte[]? users, CancellationToken cancellationToken)
    {
        if (position.OmitsUsers || users is null || _users?.AsSpan().SequenceEqual(users) == true) return;
        try
        {
            await claim.Site.Changes.ReplaceUsersAsync(claim.Role.Fence, users, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (KvException e) when (!e.IsTransient)
        {
            // If the cause is a lost claim, the save reports that instead.
            await claim.SaveAsync(position, cancellationToken).ConfigureAwait(false);
            throw new KvBackupException(KvBackupError.Failed,
                $"the users cannot be copied to the standby (kvctl: omit them with --without-users): {e.Message}", e);
        }
        _users = users;
    }

    /// <summary>
    /// A key keeps the time at which it expires in the source, also if a put has created a lease for that purpose. Any
    /// other lease gets its full TTL, because the backup does not record renewals.
    /// </summary>
    private KvEntry Convert(BackupEntry entry, ILookup<string, BackupLease> leases)
    {
        var converted = new KvEntry(entry.Key, entry.Value, entry.CreateRevision, entry.ModRevision,
            Math.Min(entry.Version, long.MaxValue), default);
        if (entry.Expires is not null) return converted with { TimeToLive = entry.AsOf(time.GetUtcNow()).TimeToLive };
        if (entry.Lease is not { } id) return converted;

        var lease = leases[BackupLease.NameIn(entry.Keyspace, id)].Concat(leases[id]).FirstOrDefault();
        var full = lease is null ? Restorer.UnknownLeaseTtl : TimeSpan.FromMilliseconds(lease.TtlMs);
        return converted with
        {
            Lease = entry.LeaseId,
            TimeToLive = full > KvLeases.TimeToLiveMin ? full : KvLeases.TimeToLiveMin,
        };
    }
}
