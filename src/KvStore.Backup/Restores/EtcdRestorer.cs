using System.Runtime.CompilerServices;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Migration;

namespace KvStore.Backup.Restores;

/// <summary>
/// Restores one etcd keyspace as a migration, so that its keys keep their revisions and its leases their ids. The
/// keyspace is closed meanwhile, and then continues above every revision of the source. An interrupted run resumes.
/// </summary>
/// <remarks>
/// A migration cannot carry a key with a TTL or an ordinary lease, or one that an earlier release has saved without its
/// revisions. Such keys are left to <see cref="Restorer"/>.
/// </remarks>
internal sealed class EtcdRestorer(KvCluster cluster, RestoreSource source, string keyspace,
    ExpiredKeyFilter? expired, TimeProvider time, Notices notices)
{
    /// <summary>The margin for the revisions that the source has issued after its backup.</summary>
    private const ulong RevisionGap = 1UL << 32;

    /// <summary>The TTL in seconds of each lease that the backup has recorded, by its name.</summary>
    private readonly Dictionary<string, long> _ttls = [];

    /// <summary>The newest record of each lease, by its name.</summary>
    private readonly Dictionary<string, BackupLease> _newest = [];

    /// <summary>The leases to grant: those of the full backup, and those of the restored keys.</summary>
    private readonly HashSet<KvLeaseId> _leases = [];

    /// <param name="range">The range of the keyspace in the target cluster.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <returns>The keys that have been restored, or left out because their leases have expired.</returns>
    public async Task<List<KvBytes>> RunAsync(KvRangePlace range, CancellationToken cancellationToken)
    {
        var restored = new List<KvBytes>();
        await using var entries = ReadAsync(cancellationToken).GetAsyncEnumerator(cancellationToken);
        var hasNext = await entries.MoveNextAsync().ConfigureAwait(false);
        if (await BeginAsync(range, hasNext || _leases.Count > 0, cancellationToken).ConfigureAwait(false)
            is not { } status)
            return restored;
        var loader = new KvMigrationLoader(cluster.Migrations, status);
        for (; hasNext; hasNext = await entries.MoveNextAsync().ConfigureAwait(false))
        {
            var entry = entries.Current;
            restored.Add(entry.Key);
            // A migration resumes at a position within a revision, so every run must select the same entries.
            if (expired?.CountIfExpired(DeadlineOf(entry.Lease), expired.Started) == true) continue;
            if (!entry.Lease.IsNone) _leases.Add(entry.Lease);
            if (entry.ModRevision > status.Revision)
                await loader.AddAsync(entry, cancellationToken).ConfigureAwait(false);
        }
        await loader.FlushAsync(status.BaseRevision + 1, cancellationToken).ConfigureAwait(false);
        if (expired is not null) _leases.RemoveWhere(id => DeadlineOf(id) <= expired.Started);
        var ttls = _leases.ToDictionary(id => id, TtlSecondsOf);
        await cluster.Migrations.CompleteAsync(loader.Status, ttls, cancellationToken).ConfigureAwait(false);
        return restored;
    }

    /// <summary>A lease that has elapsed since the restore began has keys, so it gets the shortest TTL.</summary>
    private long TtlSecondsOf(KvLeaseId lease) => DeadlineOf(lease) <= time.GetUtcNow() ? 1 : _ttls.GetValueOrDefault(
        BackupLease.NameIn(keyspace, lease.ToString()), (long)Restorer.UnknownLeaseTtl.TotalSeconds);

    /// <summary>Returns null for a key without a lease, and if the restore does not leave out expired keys.</summary>
    private DateTimeOffset? DeadlineOf(KvLeaseId lease) => lease.IsNone ? null
        : expired?.DeadlineOf(_newest.GetValueOrDefault(BackupLease.NameIn(keyspace, lease.ToString())));

    /// <summary>Begins or resumes the migration. Returns null if it is not needed or not possible.</summary>
    private async Task<KvMigrationStatus?> BeginAsync(KvRangePlace range, bool hasContent,
        CancellationToken cancellationToken)
    {
        var name = $"backup {source.Full.ClusterId} {source.Folder.Name} {source.At} {source.Segments.Count}"
            + (expired is null ? "" : $" {expired.Started.UtcTicks}");
        try
        {
            var status = await cluster.Migrations.DescribeAsync(keyspace, cancellationToken).ConfigureAwait(false);
            // Clients may have deleted all keys since. Only a name with the start time proves that it is this restore.
            if (status.Source == name && (!status.IsCompleted || status.Keys > 0 || expired is not null)) return status;
            var current = await cluster.ReadRangeAsync(range, 0, default, cancellationToken)
                .FirstAsync(cancellationToken).ConfigureAwait(false);
            var floor = Math.Max(current.Revision, source.EtcdRevisions.GetValueOrDefault(keyspace) + RevisionGap);
            if (!hasContent && floor == current.Revision) return null;
            status = await cluster.Migrations.BeginAsync(keyspace, name, floor, cancellationToken)
                .ConfigureAwait(false);
            return status.Source == name ? status : throw new KvBackupException(KvBackupError.Failed,
                $"the keyspace '{keyspace}' has an unfinished migration from {status.Source}. Discard it with kvctl "
                + "etcd migrate --abandon, and run the restore again.");
        }
        catch (KvException e) when (e is KvPreconditionFailedException or KvPermissionDeniedException)
        {
            notices.Warn($"the keys of '{keyspace}' get new revisions and lease ids: {e.Message}");
            return null;
        }
    }

    /// <summary>Returns the keys that a migration can carry, in order of revision.</summary>
    private async IAsyncEnumerable<KvEntry> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var ranges = source.Full.Ranges.FindAll(range => range.Keyspace == keyspace && source.Restores(range));
        if (source.Full.LeasesFile is { } leasesFile && ranges.Count > 0)
        {
            var content = await source.Folder.ReadFileAsync(leasesFile, cancellationToken).ConfigureAwait(false);
            foreach (var lease in content.ReadLines(source.Key, BackupLease.Read)) Remember(lease);
            _leases.UnionWith(_ttls.Keys.Where(name =>
                name.StartsWith(BackupLease.NameIn(keyspace, ""), StringComparison.Ordinal)).Select(BackupLease.IdOf));
        }
        var logged = await ReadLogAsync(cancellationToken).ConfigureAwait(false);
        // Revision 1 is that of an empty keyspace.
        var previous = 2UL;
        foreach (var file in source.Full.Files.Where(file => ranges.Exists(range => range.Range == file.Range)))
        {
            var content = await source.Folder.ReadFileAsync(file, cancellationToken).ConfigureAwait(false);
            foreach (var entry in InOrder(
                content.ReadEntries(source.Key, keyspace).Where(entry => !logged.ContainsKey(entry.Key))))
                yield return entry;
        }
        foreach (var entry in InOrder(logged.Values)) yield return entry;

        IEnumerable<KvEntry> InOrder(IEnumerable<BackupEntry> entries)
        {
            foreach (var entry in entries.OrderBy(entry => entry.ModRevision))
            {
                var hasOrdinaryLease = entry.Lease is { } id && _ttls.ContainsKey(id)
                    && !_ttls.ContainsKey(BackupLease.NameIn(keyspace, id));
                if (hasOrdinaryLease || entry is not { Version: > 0, Expires: null } || entry.ModRevision < previous)
                {
                    // The holder must not renew a lease whose keys are restored under another id.
                    if (entry.ModRevision == 0) _leases.Remove(entry.LeaseId);
                    continue;
                }
                previous = entry.ModRevision;
                yield return new(entry.Key, entry.Value, entry.CreateRevision, previous, entry.Version, entry.LeaseId);
            }
        }
    }

    /// <summary>Returns the last logged write to each key.</summary>
    private async Task<Dictionary<KvBytes, BackupEntry>> ReadLogAsync(CancellationToken cancellationToken)
    {
        var logged = new Dictionary<KvBytes, BackupEntry>();
        if (!source.Segments.WrittenEtcdKeyspaces.Contains(keyspace)) return logged;
        await foreach (var segment in source.ReadBackwardsAsync(cancellationToken).ConfigureAwait(false))
        {
            if (!segment.Ranges.Exists(range => range.Keyspace == keyspace && range.Through > range.After)) continue;
            var lines = await source.ReadAsync(segment, cancellationToken).ConfigureAwait(false);
            lines.Leases.ForEach(Remember);
            foreach (var write in lines.Writes.Values.Where(write => write.Keyspace == keyspace))
                logged.TryAdd(write.Key, write);
        }
        return logged;
    }

    /// <summary>An id can be granted again with another TTL. The longest one ends no holder's lease early.</summary>
    private void Remember(BackupLease lease)
    {
        _ttls[lease.Lease] = Math.Max(_ttls.GetValueOrDefault(lease.Lease, 1), (lease.TtlMs + 999) / 1000);
        if (!_newest.TryGetValue(lease.Lease, out var known) || known.At < lease.At) _newest[lease.Lease] = lease;
    }
}
