using KvStore.Backup.Files;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Standby;
using KvStore.Client.Transactions;
using KvStore.Client.Users;

namespace KvStore.Backup.Clusters;

/// <summary>Accesses a real cluster through the SDK.</summary>
internal sealed class ConnectedCluster(IKvClient client) : IBackupCluster
{
    private readonly IKvClient _client = client switch
    {
        null => throw new ArgumentNullException(nameof(client)),
        // Reject a client that has a key prefix, because a backup would ignore the prefix, but a restore would add it
        // to every key.
        { Prefix.Length: > 0 } => throw new ArgumentException(
            $"Backup and restore need a client without a prefix, but this one has '{client.Prefix}'.", nameof(client)),
        _ => client,
    };

    public IKvHistory History => _client.Cluster.History;

    public IKvStandby Role => _client.Cluster.Standby;

    public Task<KvClusterMap> MapAsync(CancellationToken cancellationToken) =>
        _client.Cluster.MapAsync(cancellationToken);

    public Task<KvClusterMap> CurrentMapAsync(CancellationToken cancellationToken) =>
        _client.Cluster.CurrentMapAsync(cancellationToken);

    public Task<KvClusterMap> NewestMapAsync(KvClusterMap known, CancellationToken cancellationToken) =>
        _client.Cluster.NewestMapAsync(known, cancellationToken);

    public IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision, KvBytes start,
        CancellationToken cancellationToken) =>
        _client.Cluster.ReadRangeAsync(range, revision, start, cancellationToken);

    public IAsyncEnumerable<KvRangePart> ReadRangeUnorderedAsync(KvRangePlace range, ulong revision, KvBytes resume,
        CancellationToken cancellationToken) =>
        _client.Cluster.ReadRangeUnorderedAsync(range, revision, resume, cancellationToken);

    public IAsyncEnumerable<KvLeaseId> ListLeasesAsync(ulong group, CancellationToken cancellationToken) =>
        _client.Leases.ListInGroupAsync(group, cancellationToken);

    public IKvEtcdLeases LeasesOf(string keyspace) => _client.Leases.InKeyspace(keyspace);

    public async Task<BackupLease?> FindLeaseAsync(KvLeaseId lease, CancellationToken cancellationToken)
    {
        try
        {
            var status =
                await _client.Leases.TimeToLiveAsync(lease, cancellationToken: cancellationToken).ConfigureAwait(false);
            return new BackupLease(lease.ToString(), (long)status.TimeToLive.TotalMilliseconds,
                (long)status.Remaining.TotalMilliseconds, Ambient.Time.GetUtcNow());
        }
        catch (KvException e) when (e is KvLeaseNotFoundException or { Reason: KvErrorReason.Standby })
        {
            // A standby reports its role for a lease that it lacks.
            return null;
        }
    }

    public async Task<KvLeaseId> GrantAsync(TimeSpan timeToLive, string keyspace, KvBytes near,
        CancellationToken cancellationToken) =>
        await _client.Leases.GrantUnattendedAsync(timeToLive,
            new KvLeaseOptions { Keyspace = keyspace, NearKey = near }, cancellationToken).ConfigureAwait(false);

    public Task<byte[]> ExportUsersAsync(CancellationToken cancellationToken) =>
        _client.Users.ExportAsync(cancellationToken);

    public KvUsers? Accounts => _client.Users as KvUsers;

    public Task PrepareRestoreAsync(ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken cancellationToken) =>
        _client.Cluster.PrepareRestoreAsync(revision, leases, etcdRevisions, cancellationToken);

    public async Task<long> CountAsync(string keyspace, KvBytes prefix, CancellationToken cancellationToken) =>
        await _client.Keyspace(keyspace).CountAsync(KvRange.Prefix(prefix),
            new KvScanOptions { Isolation = KvScanIsolation.PerRange }, cancellationToken).ConfigureAwait(false);

    public IAsyncEnumerable<KvEntry> ScanAsync(string keyspace, KvBytes prefix, CancellationToken cancellationToken) =>
        _client.Keyspace(keyspace).ScanAsync(KvRange.Prefix(prefix), null, cancellationToken);

    public async Task<string?> GetAsync(string keyspace, KvBytes key, CancellationToken cancellationToken) =>
        await _client.Keyspace(keyspace).GetStringAsync(key, cancellationToken).ConfigureAwait(false);

    public Task<KvEntry?> FindAsync(string keyspace, KvBytes key, ulong revision,
        CancellationToken cancellationToken) => _client.Keyspace(keyspace)
        .GetAsync(key, revision == 0 ? null : new KvReadOptions { Revision = revision }, cancellationToken).AsTask();

    public async Task PutAsync(string keyspace, KvBytes key, KvBytes value, KvWriteOptions? options,
        CancellationToken cancellationToken) =>
        await _client.Keyspace(keyspace).PutAsync(key, value, options, cancellationToken).ConfigureAwait(false);

    public async Task<ulong> RevisionAsync(string keyspace, KvBytes key, CancellationToken cancellationToken) =>
        (await _client.Keyspace(keyspace).Transaction().Then(KvOperation.Get(key))
            .CommitAsync(null, cancellationToken).ConfigureAwait(false)).Revision;

    public async Task<bool> TryCreateSinceAsync(string keyspace, KvBytes key, KvBytes value, ulong revision,
        CancellationToken cancellationToken) => (await _client.Keyspace(keyspace).Transaction()
        .When(KvCompare.Missing(key), KvCompare.UnchangedSince(key, revision))
        .Then(KvOperation.Put(key, value)).CommitAsync(null, cancellationToken).ConfigureAwait(false)).Succeeded;

    public async Task ReplaceAsync(string keyspace, KvBytes key, KvBytes expected, KvBytes value,
        KvWriteOptions? options, CancellationToken cancellationToken) => await _client.Keyspace(keyspace)
        .CompareAndSwapAsync(key, expected, value, options, cancellationToken).ConfigureAwait(false);

    public async Task<bool> TryCreateAllAsync(string keyspace, IReadOnlyList<KvLoadEntry> entries, KvLeaseId lease,
        KvLoadEntry? progress, KvFence? fence, CancellationToken cancellationToken)
    {
        var transaction = _client.Keyspace(keyspace).Transaction()
            .When(entries.Select(entry => KvCompare.Missing(entry.Key))).Then(entries.Select(PutOf));
        if (progress is { } record) transaction = transaction.Then(KvOperation.Put(record.Key, record.Value));
        return (await transaction.CommitAsync(new KvWriteOptions { Fence = fence }, cancellationToken)
            .ConfigureAwait(false)).Succeeded;

        KvOperation PutOf(KvLoadEntry entry)
        {
            var put = KvOperation.Put(entry.Key, entry.Value, lease).WithVersion(entry.Version);
            return lease.IsNone && entry.TimeToLive is { } ttl ? put.WithTimeToLive(ttl) : put;
        }
    }

    public async Task RaiseAsync(string keyspace, KvBytes key, long minimum, KvFence? fence,
        CancellationToken cancellationToken) => await _client.Keyspace(keyspace)
        .UpdateAsync(key, KvUpdate.KeepMaximum(minimum), new KvWriteOptions { Fence = fence }, cancellationToken)
        .ConfigureAwait(false);

    public Task LoadAsync(string keyspace, IReadOnlyList<KvLoadEntry> entries, KvFence? fence,
        CancellationToken cancellationToken) => fence is { } given
        ? _client.Keyspace(keyspace).LoadFencedAsync(entries, given, cancellationToken)
        : _client.Keyspace(keyspace).LoadAsync(entries, cancellationToken);

    public Task<KvLock> TakeOverLockAsync(string name, CancellationToken cancellationToken) =>
        LockTakeover.RunAsync(_client, name, cancellationToken);

    public Task ReleaseLockAsync(KvLock held) => held.AbandonAsync();

    public async Task DeleteAsync(string keyspace, KvBytes key, KvFence? fence, CancellationToken cancellationToken) =>
        await _client.Keyspace(keyspace).DeleteAsync(key, new KvWriteOptions { Fence = fence }, cancellationToken)
            .ConfigureAwait(false);

    public Task DeletePrefixAsync(string keyspace, KvBytes prefix, KvFence? fence,
        CancellationToken cancellationToken) => _client.Keyspace(keyspace)
        .DeleteAsync(KvRange.Prefix(prefix), new KvWriteOptions { Fence = fence }, cancellationToken);
}
