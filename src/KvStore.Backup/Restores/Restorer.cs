using System.Collections.Concurrent;
using KvStore.Backup.Clusters;
using KvStore.Backup.Concurrency;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Backup.Restores;

/// <summary>
/// Writes the keys of a backup into a cluster. It reads from the newest segment back to the full backup and uses the
/// first entry that it finds for each key. Each key is therefore written once, no client sees an older value, and
/// repeating the restore is harmless. The files of the full backup have no key in common, so several are decoded in
/// parallel. They share one limit on the batches in flight.
/// </summary>
internal sealed class Restorer
{
    /// <summary>
    /// The TTL for a lease that expired or was revoked before the backup could query it. Its keys are restored, because
    /// they may have been attached to another lease in the meantime.
    /// </summary>
    public static readonly TimeSpan UnknownLeaseTtl = TimeSpan.FromMinutes(1);

    private readonly IBackupCluster _cluster;
    private readonly RestoreTarget _target;
    private readonly TimeProvider _time;
    private readonly Notices _notices;
    private readonly RestoreMarker _marker;
    private readonly RestoreLock _lock;
    private readonly RestoreProgress _progress;
    private readonly EntryBatcher _batcher;
    private readonly EntryWriter _writer;
    private readonly QueueRestorer _queues;

    /// <summary>Null for a prefix, beside which clients keep writing.</summary>
    private readonly RestoreRole? _role;

    /// <summary>
    /// The selected keys that an already processed segment has written or deleted. Older entries of these keys are
    /// skipped.
    /// </summary>
    private readonly HashSet<(string Keyspace, KvBytes Key)> _decided = [];

    /// <summary>The newest record of each lease of the source cluster.</summary>
    private readonly Dictionary<string, BackupLease> _leases = [];

    /// <summary>The lease in the target cluster that replaces each lease of the source cluster.</summary>
    private readonly ConcurrentDictionary<string, KvLeaseId> _granted = new();

    /// <summary>The target's keyspaces that have leases of their own. Null until such a lease is restored.</summary>
    private List<string>? _withLeases;

    /// <summary>
    /// The recovery point, or null for a full backup without a log, which has a snapshot time for each range.
    /// </summary>
    private DateTimeOffset? _recoveryPoint;

    /// <summary>Null unless the restore leaves out expired keys.</summary>
    private ExpiredKeyFilter? _expired;

    /// <summary>Whether this run has imported the users, who decide from then on what it may do.</summary>
    private bool _hasImportedUsers;

    public Restorer(IBackupCluster cluster, RestoreTarget target, TimeProvider time, Notices notices)
    {
        (_cluster, _target, _time, _notices) = (cluster, target, time, notices);
        _marker = new RestoreMarker(cluster, target, notices) { Started = time.GetUtcNow() };
        _lock = new RestoreLock(cluster, target, notices);
        _progress = new RestoreProgress(cluster, target, _marker, _lock);
        _batcher = new EntryBatcher(WriteBatchAsync, time);
        _writer = new EntryWriter(cluster, target, _lock, _progress, _granted, notices);
        _queues = new QueueRestorer(cluster, _marker, _lock, _progress, notices);
        _role = target.IsWholeCluster ? new RestoreRole(cluster, _marker, _lock, time, notices) : null;
    }

    /// <summary>Restores the definitions of the keyspaces. If it is null, the keyspaces must already exist.</summary>
    public KeyspaceRestorer? Keyspaces { get; init; }

    /// <summary>Restores the saved users. If it is null, they are left out.</summary>
    public UserRestorer? Users { get; init; }

    private KeyspaceRestorer? Definitions => _marker.RestoresDefinitions ? Keyspaces : null;

    private long RestoredKeys => _batcher.Written + _progress.SkippedKeys;

    private long ExpiredKeys => _marker.ExpiredKeys ?? _expired?.Count ?? 0;

    /// <exception cref="KvBackupException">
    /// The target is not suitable, a key could not be written, or the restore has finished with conflicts.
    /// </exception>
    public async Task<KvRestoreResult> RunAsync(RestoreSource source, IProgress<KvBackupProgress>? progress,
        CancellationToken cancellationToken)
    {
        source = await _marker.BeginAsync(source, cancellationToken).ConfigureAwait(false);
        _notices.Inform($"restoring {source.Describe()}");
        _recoveryPoint = source.At is { } at
            ? DateTimeOffset.FromUnixTimeSeconds(at) : source.Segments.Last?.Written;
        if (_marker.SkipsExpired)
            _expired = new ExpiredKeyFilter(_marker.Started, _recoveryPoint, source.Full.Finished ?? _marker.Started);
        try
        {
            if (_marker.WrittenKeys is null) await TakeOverAsync(cancellationToken).ConfigureAwait(false);
            if (_marker.WrittenKeys is null && _role is not null)
                await _role.CloseAsync(cancellationToken).ConfigureAwait(false);

            if (_marker.WrittenKeys is null && Definitions is { } definitions)
                await definitions.PrepareAsync(source.Keyspaces, cancellationToken).ConfigureAwait(false);
            var laterUsers = await ProtectKeysAsync(source, cancellationToken).ConfigureAwait(false);

            if (_marker.WrittenKeys is { } written) _batcher.Written = written;
            else await RestoreKeyspacesAsync(source, progress, cancellationToken).ConfigureAwait(false);
            await FinishAsync(laterUsers, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Wait for the batches in flight and ignore their errors, so that only the first failure is reported.
            await _batcher.DrainAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (e is KvFencedException || e.InnerException is KvFencedException)
                throw new KvBackupException(KvBackupError.Failed, "the restore has lost its lock, usually to another "
                    + "run of it. Let that run finish. If there is none, run the restore again.", e);
            if (_hasImportedUsers && (e as KvException ?? e.InnerException) is KvPermissionDeniedException denied)
                throw new KvBackupException(KvBackupError.PermissionDenied,
                    $"the backup's users now protect the cluster, and do not permit this restore: {denied.Message}. "
                    + "Run it again as one of their administrators, or with a node's certificate. See the upgrade "
                    + "steps of 0.10.0.", e);

            _notices.Inform($"the restore stopped after at least {RestoredKeys} keys. Run it again to resume it.");
            throw;
        }
        finally
        {
            await _lock.ReleaseAsync().ConfigureAwait(false);
        }
        if (ExpiredKeys > 0)
            _notices.Inform($"expired keys left out: {ExpiredKeys}. To restore them too, delete the restored keys and "
                + "repeat the restore without SkipExpired (kvctl: with --revive-expired).");
        _writer.ThrowIfConflicts(RestoredKeys);
        Keyspaces?.ThrowIfUniqueIndexesAreMissing();
        return source.ToResult(RestoredKeys) with { ExpiredKeys = ExpiredKeys };
    }

    private async Task TakeOverAsync(CancellationToken cancellationToken)
    {
        await _lock.TakeOverAsync(cancellationToken).ConfigureAwait(false);
        await _marker.RefreshAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Imports the users before the keys. The keyspaces of etcd users must already exist.</summary>
    /// <returns>The users if they have to follow the keys, and otherwise null.</returns>
    private async Task<byte[]?> ProtectKeysAsync(RestoreSource source, CancellationToken cancellationToken)
    {
        if (Users is null || await source.ReadUsersAsync(cancellationToken).ConfigureAwait(false) is not [_, ..] saved)
            return null;
        if (await Users.MustFollowKeysAsync(saved, cancellationToken).ConfigureAwait(false)) return saved;

        // The lock is taken again, because its lease has to belong to the user that the caller becomes.
        await _lock.ReleaseAsync().ConfigureAwait(false);
        await Users.ImportAsync(saved, cancellationToken).ConfigureAwait(false);
        _hasImportedUsers = true;

        if (_marker.WrittenKeys is null) await TakeOverAsync(cancellationToken).ConfigureAwait(false);
        return null;
    }

    /// <summary>
    /// Opens the cluster, and deletes the progress and the marker. The write that ends the keys is fenced, so that no
    /// run reports success while another one still writes keys.
    /// </summary>
    private async Task FinishAsync(byte[]? laterUsers, CancellationToken cancellationToken)
    {
        if (_marker.WrittenKeys is null)
            await _marker.EndKeysAsync(RestoredKeys, ExpiredKeys, _lock.Fence, cancellationToken).ConfigureAwait(false);

        if (laterUsers is not null) await Users!.ImportAsync(laterUsers, cancellationToken).ConfigureAwait(false);
        if (_role is not null) await _role.OpenAsync(cancellationToken).ConfigureAwait(false);

        // A run that has found all keys written holds no lock, so it can write only to an open cluster.
        await _progress.DeleteAsync(cancellationToken).ConfigureAwait(false);
        await _marker.EndAsync(_lock.Fence, cancellationToken).ConfigureAwait(false);
    }

    private async Task RestoreKeyspacesAsync(RestoreSource source, IProgress<KvBackupProgress>? progress,
        CancellationToken cancellationToken)
    {
        if (Keyspaces is not null)
            _decided.UnionWith(
                await Keyspaces.RestoreEtcdAsync(source, _expired, cancellationToken).ConfigureAwait(false));
        _batcher.Written = _decided.Count - ExpiredKeys;
        // An index belongs to its records, so it is restored even where the keyspace keeps its own definition.
        await BuildIndexesAsync(PrecedesRecords).ConfigureAwait(false);
        await _progress.LoadAsync(cancellationToken).ConfigureAwait(false);
        await RestoreAsync(source, progress, cancellationToken).ConfigureAwait(false);
        await BuildIndexesAsync(index => !PrecedesRecords(index)).ConfigureAwait(false);
        if (Definitions is { } definitions)
            await definitions.SetLimitsAsync(source.Keyspaces, cancellationToken).ConfigureAwait(false);

        Task BuildIndexesAsync(Predicate<StoredIndexDefinition> isDue) =>
            Keyspaces?.BuildIndexesAsync(source, isDue, cancellationToken) ?? Task.CompletedTask;
    }

    /// <summary>
    /// A prefix gets its unique indexes first, so that clients cannot add duplicates. If an earlier run has not done
    /// that, duplicates may exist, and the failed index would refuse all further records.
    /// </summary>
    private bool PrecedesRecords(StoredIndexDefinition index) =>
        index.Enforced && !_target.IsWholeCluster && !_marker.IsResumed;

    private async Task RestoreAsync(RestoreSource source, IProgress<KvBackupProgress>? progress,
        CancellationToken cancellationToken)
    {
        var ranges = source.Full.Ranges.Where(range => source.Restores(range) && _target.Includes(range.Keyspace))
            .ToDictionary(range => range.Range);
        var files = source.Full.InterleaveRanges().Where(file => ranges.ContainsKey(file.Range)).ToList();
        using var sending = new SemaphoreSlim(1);
        var bytes = files.Sum(file => file.Bytes) + source.Segments.Bytes;
        var meter = new ProgressMeter(_time, bytes, bytesPerSecondMax: 0, progress);
        if (source.Full.LeasesFile is { } leases)
        {
            var content = await source.Folder.ReadFileAsync(leases, cancellationToken).ConfigureAwait(false);
            foreach (var lease in content.ReadLines(source.Key, BackupLease.Read)) Remember(lease);
        }
        await foreach (var segment in source.ReadBackwardsAsync(cancellationToken).ConfigureAwait(false))
        {
            var lines = await source.ReadAsync(segment, cancellationToken).ConfigureAwait(false);
            lines.Leases.ForEach(Remember);
            var writes = lines.Writes.Values.Where(write => _target.Includes(write.Keyspace)
                && _target.Map(write.Key) is not null && _decided.Add((write.Keyspace, write.Key))
                && write.Version > 0).Select(write => write.AsOf(_recoveryPoint ?? segment.Written));
            await WriteAsync(writes, source.Log!.Files.PathOf(segment.File.Name), cancellationToken)
                .ConfigureAwait(false);
            await meter.AddAsync(segment.File.Bytes, cancellationToken).ConfigureAwait(false);
        }
        await ParallelLoop.RunAsync(files, BackupFolder.FilesAtOnce, RestoreFileAsync, cancellationToken)
            .ConfigureAwait(false);
        await _batcher.DrainAsync().ConfigureAwait(false);

        async Task RestoreFileAsync(BackupFile file, CancellationToken stop)
        {
            var range = ranges[file.Range];
            var entries = (await source.Folder.ReadFileAsync(file, stop).ConfigureAwait(false))
                .ReadEntries(source.Key, range.Keyspace).Select((entry, line) => entry with { Line = line })
                .Where(entry => !_decided.Contains((range.Keyspace, entry.Key)))
                .Select(entry => entry.AsOf(_recoveryPoint ?? range.At));
            await WriteAsync(entries, source.Folder.PathOf(file.Name), stop).ConfigureAwait(false);
            await meter.AddAsync(file.Bytes, stop).ConfigureAwait(false);
        }

        async Task WriteAsync(IEnumerable<BackupEntry> entries, string path, CancellationToken stop)
        {
            var file = Path.GetFileName(path);
            var unrestored = MapToTarget(entries).Where(entry => !_progress.CountIfRestored(file, entry));
            foreach (var batch in EntryBatcher.Split(WithoutExpired(unrestored)))
            {
                await sending.WaitAsync(stop).ConfigureAwait(false);
                try
                {
                    // A batch stays in flight after its file is finished or another file has failed, so only the
                    // caller may cancel it.
                    await SendAsync(batch, path, cancellationToken).ConfigureAwait(false);
                }
                finally
                {
                    sending.Release();
                }
            }
        }
    }

    /// <summary>
    /// Returns the name under which the backup stores a key's lease. A key stores only the lease id, even if the lease
    /// belongs to the key's etcd keyspace.
    /// </summary>
    private string NameOf(string keyspace, string lease) =>
        BackupLease.NameIn(keyspace, lease) is var name && _leases.ContainsKey(name) ? name : lease;

    private void Remember(BackupLease lease)
    {
        if (!_leases.TryGetValue(lease.Lease, out var known) || known.At < lease.At) _leases[lease.Lease] = lease;
    }

    private IEnumerable<BackupEntry> MapToTarget(IEnumerable<BackupEntry> entries)
    {
        foreach (var entry in entries)
        {
            var keyspace = _target.Into ?? entry.Keyspace;
            if (_target.Map(entry.Key) is not { } key || _marker.Is(keyspace, key)) continue;
            if (RestoreProgress.IsRecord(entry.Key)) continue;
            yield return entry with
            {
                Keyspace = keyspace, Key = key, Lease = entry.Lease is { } id ? NameOf(entry.Keyspace, id) : null,
            };
        }
    }

    /// <summary>Leaves out the expired keys, unless they are to be revived. The others keep their deadlines.</summary>
    private IEnumerable<BackupEntry> WithoutExpired(IEnumerable<BackupEntry> entries)
    {
        if (_expired is not { } expired) return entries;

        return entries.Where(entry => !HasExpired(entry)).Select(entry => entry.AsOf(_time.GetUtcNow()));

        bool HasExpired(BackupEntry entry) =>
            expired.CountIfExpired(expired.DeadlineOf(entry, SavedLeaseOf(entry)), _time.GetUtcNow());
    }

    private BackupLease? SavedLeaseOf(BackupEntry entry) =>
        entry.Lease is { } name ? _leases.GetValueOrDefault(name) : null;

    /// <summary>Grants the new leases of a batch, and sends it. Only one call may run at a time.</summary>
    private async Task SendAsync(List<BackupEntry> batch, string path, CancellationToken cancellationToken)
    {
        try
        {
            foreach (var entry in batch)
                if (entry.Lease is { } lease && !_granted.ContainsKey(lease))
                    _granted[lease] = await GrantAsync(entry, cancellationToken).ConfigureAwait(false);
            await _batcher.SendAsync(batch, path, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            throw Failed(path, e);
        }
    }

    private static KvBackupException Failed(string path, KvException cause) =>
        new(KvBackupError.Failed, $"{path}: {cause.Message}", cause);

    /// <summary>
    /// Grants the replacement for a saved lease. A lease of an etcd keyspace becomes an ordinary lease if the target
    /// keyspace has no leases of its own.
    /// </summary>
    private async Task<KvLeaseId> GrantAsync(BackupEntry entry, CancellationToken cancellationToken)
    {
        var isOrdinary = !BackupLease.IsInKeyspace(entry.Lease!);
        var ttl = RemainingLeaseTtl(entry);
        if (!isOrdinary)
            _withLeases ??=
            [
                .. KeyspaceLeases.Keyspaces(await _cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false)),
            ];
        return await (isOrdinary || !_withLeases!.Contains(entry.Keyspace)
            ? _cluster.GrantAsync(ttl, entry.Keyspace, entry.Key, cancellationToken)
            : _cluster.LeasesOf(entry.Keyspace).GrantUnattendedAsync(ttl, cancellationToken)).ConfigureAwait(false);
    }

    private TimeSpan RemainingLeaseTtl(BackupEntry entry)
    {
        var known = SavedLeaseOf(entry);
        var remaining = _expired?.DeadlineOf(entry, known) is { } deadline ? deadline - _time.GetUtcNow()
            : known?.RemainingAt(_recoveryPoint ?? known.At) ?? entry.TimeToLive ?? UnknownLeaseTtl;
        return remaining > KvLeases.TimeToLiveMin ? remaining : KvLeases.TimeToLiveMin;
    }

    private async Task WriteBatchAsync(List<BackupEntry> batch, string path, CancellationToken cancellationToken)
    {
        try
        {
            var file = Path.GetFileName(path);
            if (!_target.IsWholeCluster)
                batch = await _queues.WriteAsync(file, batch, cancellationToken).ConfigureAwait(false);
            await _writer.WriteAsync(file, batch, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            throw Failed(path, e);
        }
    }
}
