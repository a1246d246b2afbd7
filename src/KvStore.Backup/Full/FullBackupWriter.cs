using System.Collections.Concurrent;
using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Concurrency;
using KvStore.Backup.Files;
using KvStore.Backup.Progress;
using KvStore.Backup.Storage;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Full;

/// <summary>
/// Takes a full backup: the keys and leases, then the users and the manifest. All ranges are read from one snapshot. A
/// keyspace that is dropped meanwhile is left out.
/// </summary>
internal sealed class FullBackupWriter(IBackupCluster cluster, IBackupStorage storage, byte[]? userKey,
    KvBackupOptions options, TimeProvider time, Notices notices)
{
    private const int LeasesPerBatch = 64;
    private const int SnapshotsMax = 3;

    /// <summary>The time for which the cluster retains history for a backup that was interrupted.</summary>
    public static readonly TimeSpan HoldTimeToLive = TimeSpan.FromMinutes(10);

    /// <summary>Takes a backup on a user's request, after checking that the location suits the cluster.</summary>
    /// <exception cref="KvBackupException">The location belongs to another cluster, or an option is wrong.</exception>
    public async Task<StoredBackup> CreateAsync(CancellationToken cancellationToken)
    {
        var root = new BackupFolder(storage, "");
        if (await root.HasAsync(BackupFolder.ManifestName, cancellationToken).ConfigureAwait(false))
            throw BackupLocation.IsSingleBackup(root);
        var catalog = await BackupCatalog.ReadAsync(storage, userKey, cancellationToken).ConfigureAwait(false);
        var logs = await LogCatalog.ReadAsync(storage, [], cancellationToken).ConfigureAwait(false);
        // Read the cluster's revisions only after listing the existing backups. Otherwise a backup that finished in
        // between could have newer revisions, and the cluster would look as if it had been rebuilt.
        var scope = await SurveyAsync(cancellationToken).ConfigureAwait(false);
        catalog.WarnOfUnreadable(notices);
        BackupSourceCluster.CheckForFullBackup(catalog, logs, scope.Survey, notices);
        return await WriteAsync(scope, catalog.Unfinished, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Takes a full backup as the base of a log. A backup that started before the log cannot serve as its base.
    /// </summary>
    public async Task<StoredBackup> CreateBaseAsync(DateTimeOffset logStarted, CancellationToken cancellationToken)
    {
        var catalog = await BackupCatalog.ReadAsync(storage, userKey, cancellationToken).ConfigureAwait(false);
        var scope = await SurveyAsync(cancellationToken).ConfigureAwait(false);
        var resumable = catalog.Unfinished.Where(backup => backup.Manifest.Started >= logStarted);
        return await WriteAsync(scope, resumable, cancellationToken).ConfigureAwait(false);
    }

    private Task<BackupScope> SurveyAsync(CancellationToken cancellationToken) =>
        ClusterMapRetry.UseAsync(cluster, time, async current =>
        {
            // A partitioned node may still show the predecessor of a named keyspace, or ranges that have moved.
            var map = options.Keyspaces is null ? current
                : await cluster.NewestMapAsync(current, cancellationToken).ConfigureAwait(false);
            var selection = await BackupSelection.ReadAsync(cluster, map, options.Keyspaces, cancellationToken)
                .ConfigureAwait(false);
            return await BackupScope.FindAsync(cluster, selection, options, cancellationToken).ConfigureAwait(false);
        }, cancellationToken);

    private async Task<StoredBackup> WriteAsync(BackupScope scope, IEnumerable<StoredBackup> unfinished,
        CancellationToken cancellationToken)
    {
        var (map, survey, outages, ranges, missing) = scope;
        var definitions = KeyspaceSet.Of(map, ranges, scope.IsComplete);
        await BackupFormatMarker.EnsureAsync(storage, cancellationToken).ConfigureAwait(false);
        // Do not resume a backup that has higher revisions than the cluster. Such a backup was taken before the cluster
        // was rebuilt with the same id.
        var resumable = unfinished.Where(stopped => stopped.Manifest.Ranges.TrueForAll(range =>
            range.Revision <= survey.Ranges.GetValueOrDefault(range.Range)?.Revision));
        await using var backup =
            await PendingBackup.OpenAsync(storage, resumable, map.ClusterId, ranges, definitions, userKey, time,
                notices, cancellationToken).ConfigureAwait(false);
        if (backup.Manifest.Files.Count > 0) notices.Inform($"resuming {backup.Folder.Path}");
        if (map.Role?.PredecessorIds is [_, ..] predecessors) backup.RecordPredecessors(predecessors);
        try
        {
            await WriteSnapshotAsync(backup, scope, cancellationToken).ConfigureAwait(false);
            BackupFile?[] files =
            [
                backup.Manifest.LeasesFile,
                scope.HasUsers ? await WriteUsersAsync(backup, cancellationToken).ConfigureAwait(false) : null,
            ];
            var newestLeases = await GrantProbeLeasesAsync(scope, cancellationToken).ConfigureAwait(false);
            var stored = await backup.FinishAsync(files.OfType<BackupFile>(), newestLeases, missing, cancellationToken)
                .ConfigureAwait(false);
            stored.WarnIfPartial(notices);
            if (outages.Skipped is { Count: > 0 } skipped)
                notices.Warn($"the backup lacks the leases of the unavailable groups ({string.Join(", ", skipped)}). "
                    + "If saved keys use such a lease, a restore gives them a new lease of one minute.");
            if (scope.IsComplete) await RecordAsync().ConfigureAwait(false);
            return stored;
        }
        catch (Exception e) when (e is not KvBackupException { Error: KvBackupError.Corrupt or KvBackupError.NotFound })
        {
            notices.Inform($"{backup.Folder.Path} is unfinished. Run the same backup within an hour to resume it.");
            throw;
        }
    }

    /// <summary>
    /// Reports the finished backup to the cluster's metrics. The backup is already complete, so neither a failure nor a
    /// cancellation of this call may make it appear unfinished.
    /// </summary>
    private async Task RecordAsync()
    {
        try
        {
            await cluster.History.RecordBackupAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            notices.Warn($"the backup is complete, but the cluster's metrics may not show it: {e.Message}");
        }
    }

    /// <summary>
    /// Stores the leases and keys of one snapshot. After a failure, the hold that protects the snapshot from compaction
    /// is left to expire instead of being released, so that the backup can be resumed at the same revisions.
    /// </summary>
    private async Task WriteSnapshotAsync(PendingBackup backup, BackupScope scope, CancellationToken cancellationToken)
    {
        var ranges = scope.Ranges;
        var keyspaces = backup.Manifest.Keyspaces.ToList();
        for (var attempt = 1; ; attempt++)
        {
            var resumed = attempt == 1 ? backup.Manifest.Snapshot : null;
            var id = resumed ?? Ambient.NewId() >> 1;
            await using var hold = await scope.Drops
                .HoldAsync(keyspaces, id, HoldTimeToLive, time, notices.Warn, cancellationToken).ConfigureAwait(false);
            if (resumed is null)
            {
                IReadOnlyList<KvRangeRevision> snapshot = [];
                await scope.Drops.CallAsync(keyspaces, async keys =>
                        snapshot = await cluster.History.SnapshotAsync(keys, cancellationToken).ConfigureAwait(false),
                    cancellationToken).ConfigureAwait(false);
                await OmitDroppedAsync(backup, scope.Drops, hold, cancellationToken).ConfigureAwait(false);
                await backup.BeginSnapshotAsync(id, snapshot, cancellationToken).ConfigureAwait(false);
                var places = snapshot.ToDictionary(taken => taken.Range.Id, taken => taken.Range);
                ranges = backup.Manifest.Ranges.ConvertAll(range => places[range.Range]);
            }
            if (backup.Manifest.LeasesFile is null
                && await WriteLeasesAsync(backup, scope, cancellationToken).ConfigureAwait(false) is { } leases)
                backup.RecordLeases(leases);
            try
            {
                await WriteRangesAsync(backup, ranges, scope, cancellationToken).ConfigureAwait(false);
                await OmitDroppedAsync(backup, scope.Drops, hold, cancellationToken).ConfigureAwait(false);
                await hold.ReleaseAsync().ConfigureAwait(false);
                return;
            }
            catch (KvCompactedException e)
            {
                await hold.ReleaseAsync().ConfigureAwait(false);
                if (attempt == SnapshotsMax)
                    throw new KvBackupException(KvBackupError.Failed,
                        $"the cluster discarded {SnapshotsMax} snapshots before they were read, because too much was "
                        + "written meanwhile. Raise the backup's rate, or BackupHistoryMebibytesMax and the memory of "
                        + "the nodes.", e);
                notices.Warn("the cluster no longer has the backup's snapshot, so all keys are read from a new one");
            }
        }
    }

    /// <summary>
    /// Leaves out every dropped keyspace, even if no call has failed, because a call may have reached a new keyspace
    /// with the same name.
    /// </summary>
    /// <exception cref="KvBackupException">No keyspace remains. The backup has been deleted.</exception>
    private async Task OmitDroppedAsync(PendingBackup backup, KeyspaceDrops drops, KvSnapshotHold hold,
        CancellationToken cancellationToken)
    {
        await drops.RefreshAsync(failure: null, cancellationToken).ConfigureAwait(false);
        if (backup.Manifest.Keyspaces.Where(drops.Contains).ToList() is not [_, ..] dropped) return;
        notices.Warn($"the backup leaves out the keyspaces that were dropped meanwhile ({string.Join(',', dropped)})");
        backup.Omit(dropped);
        if (backup.Manifest.Ranges.Count > 0) return;
        await hold.ReleaseAsync().ConfigureAwait(false);
        await backup.DeleteAsync(cancellationToken).ConfigureAwait(false);
        throw new KvBackupException(KvBackupError.NotFound, "every selected keyspace was dropped during the backup");
    }

    private async Task WriteRangesAsync(PendingBackup backup, List<KvRangePlace> ranges, BackupScope scope,
        CancellationToken cancellationToken)
    {
        var complete = backup.Manifest.Ranges.Where(range => range.Complete).Select(range => range.Range).ToHashSet();
        var waiting = ranges.FindAll(range => !complete.Contains(range.Id));
        var bytes = waiting.Sum(range => scope.Survey.Ranges.GetValueOrDefault(range.Id)?.RangeBytes ?? 0);
        var meter = new ProgressMeter(time, bytes, options.BytesPerSecondMax, options.Progress);
        var writer = new RangeSnapshotWriter(cluster, backup, meter, time);
        await ParallelLoop.RunAsync(waiting, options.Parallelism,
            (range, stop) => scope.Drops.TryAsync(range.Keyspace, () => writer.WriteAsync(range, stop), stop),
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Stores the leases. It runs after the last snapshot is taken, so that the lease of every key is stored unless it
    /// has expired or was revoked.
    /// </summary>
    private async Task<BackupFile?> WriteLeasesAsync(PendingBackup backup, BackupScope scope,
        CancellationToken cancellationToken)
    {
        using var writer = new BackupFileWriter(backup.Folder, backup.Key);
        var count = 0L;
        // List the leases of all data groups, because the lease of a saved key can belong to any group.
        foreach (var group in GroupOutages.DataGroups(scope.Map))
            await scope.Outages.RunAsync(group, () => scope.Drops.TryAsync(group,
                () => WriteAllAsync(cluster.ListLeasesAsync(group, cancellationToken),
                    id => cluster.FindLeaseAsync(id, cancellationToken)), cancellationToken)).ConfigureAwait(false);
        foreach (var name in KeyspaceLeases.Keyspaces(scope.Map).Intersect(backup.Manifest.Keyspaces))
            await scope.Drops.TryAsync(name, () => WriteAllAsync(cluster.LeasesOf(name).ListAsync(cancellationToken),
                    id => KeyspaceLeases.FindAsync(cluster, name, id, cancellationToken)), cancellationToken)
                .ConfigureAwait(false);
        return count == 0 ? null
            : await writer.StoreAsync(BackupFormat.LeasesFile, 0, count, cancellationToken).ConfigureAwait(false);

        async Task WriteAllAsync(IAsyncEnumerable<KvLeaseId> listed, Func<KvLeaseId, Task<BackupLease?>> find)
        {
            await foreach (var ids in listed.Chunk(LeasesPerBatch).WithCancellation(cancellationToken)
                .ConfigureAwait(false))
            {
                var leases = await Task.WhenAll(ids.Select(find)).ConfigureAwait(false);
                foreach (var lease in leases.OfType<BackupLease>())
                {
                    writer.WriteLine(lease);
                    count++;
                }
            }
        }
    }

    private async Task<BackupFile?> WriteUsersAsync(PendingBackup backup, CancellationToken cancellationToken)
    {
        var users = await cluster.ExportUsersAsync(cancellationToken).ConfigureAwait(false);
        if (users.Length == 0) return null;
        using var writer = new BackupFileWriter(backup.Folder, backup.Key);
        writer.Write(users);
        return await writer.StoreAsync(BackupFormat.UsersFile, 0, 1, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Grants a short lease in each group to learn the newest lease ids. A restored cluster issues only greater ids.
    /// </summary>
    private async Task<List<ulong>> GrantProbeLeasesAsync(BackupScope scope, CancellationToken cancellationToken)
    {
        var granted = new ConcurrentBag<ulong>();
        await Task.WhenAll(scope.Map.Ranges.GroupBy(place => place.Group)
            .Select(places => scope.Outages.RunAsync(places.Key, () => GrantInOneAsync(places)))).ConfigureAwait(false);
        return [.. granted.Order()];

        async Task GrantInOneAsync(IEnumerable<KvRangePlace> places)
        {
            foreach (var place in places)
                if (await scope.Drops.TryAsync(place.Keyspace, () => GrantAsync(place), cancellationToken)
                    .ConfigureAwait(false))
                    return;
        }

        async Task GrantAsync(KvRangePlace place)
        {
            try
            {
                granted.Add((await cluster.GrantAsync(Client.Leases.KvLeases.TimeToLiveMin, place.Keyspace,
                    place.Keys.Start.Length > 0 ? place.Keys.Start : "\0", cancellationToken)
                    .ConfigureAwait(false)).Value);
            }
            catch (KvException e) when (e is KvResourceExhaustedException or { Reason: KvErrorReason.Standby })
            {
                // The group cannot grant another lease, so use the id of its newest live lease instead. That id may be
                // lower than the newest one issued, which is harmless because a restored cluster skips billions of ids.
                var live = await cluster.ListLeasesAsync(place.Group, cancellationToken).ToListAsync(cancellationToken)
                    .ConfigureAwait(false);
                if (live.Count == 0 && e.Reason != KvErrorReason.Standby) throw;
                granted.Add(live.Select(lease => lease.Value).DefaultIfEmpty().Max());
            }
        }
    }
}
