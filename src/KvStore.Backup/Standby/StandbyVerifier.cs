using KvStore.Backup.Clusters;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Following;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.History;

namespace KvStore.Backup.Standby;

/// <summary>
/// Compares a standby with its primary while both keep changing. It takes a snapshot of the primary, waits until the
/// follower has passed it, and takes a snapshot of the standby between two steps. The few writes between the two
/// snapshots are taken from the log.
/// </summary>
/// <param name="standby">The standby.</param>
/// <param name="backup">The location that the standby follows.</param>
/// <param name="time">The clock.</param>
/// <param name="notices">Receives the warnings.</param>
/// <param name="pause">Waits briefly before the standby is polled again.</param>
internal sealed class StandbyVerifier(Site standby, FollowedBackup backup, TimeProvider time, Notices notices,
    Func<CancellationToken, Task> pause)
{
    private const int ExamplesMax = 20;
    private static readonly TimeSpan HoldTime = TimeSpan.FromMinutes(5);

    private readonly List<KvStandbyDifference> _examples = [];
    private long _keys;
    private long _differences;

    public async Task<KvStandbyComparison> RunAsync(Site primary, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var role = await standby.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
        // A follower that has just been started may not have claimed the cluster or loaded its full backup yet.
        for (var started = time.GetTimestamp(); role.AppliedUntil is null && time.GetElapsedTime(started) < timeout;)
        {
            await pause(cancellationToken).ConfigureAwait(false);
            role = await standby.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
        }
        Promotion.RequirePromotable(role);
        if ((await primary.Cluster.MapAsync(cancellationToken).ConfigureAwait(false)).ClusterId != role.SourceClusterId)
            throw new KvBackupException(KvBackupError.Failed, "the cluster is not a standby of the given primary");
        var start = await CompareDefinitionsAsync(primary, timeout, cancellationToken).ConfigureAwait(false);
        var scope = PrimarySnapshot.ScopeOf(start.Keyspaces.Live);
        await using var primaryHold = await HoldAsync(primary).ConfigureAwait(false);
        await using var standbyHold = await HoldAsync(standby).ConfigureAwait(false);
        try
        {
            var expected = new PrimarySnapshot(start.Keyspaces,
                await primary.Cluster.History.SnapshotAsync(scope, cancellationToken).ConfigureAwait(false));
            var (end, actual) =
                await AwaitFollowerAsync(start, expected, timeout, cancellationToken).ConfigureAwait(false);
            var later = await ReadWritesAsync(start, end, cancellationToken).ConfigureAwait(false);
            foreach (var keyspace in scope.Keyspaces)
                await CompareAsync(keyspace, Scan(primary.Cluster, expected.Ranges), Scan(standby.Cluster, actual),
                    later.Values.Where(write => write.Keyspace == keyspace).ToDictionary(write => write.Key),
                    start.Keyspaces.IsEtcd(keyspace) ? FindEtcdDifference : FindDifference,
                    cancellationToken).ConfigureAwait(false);
            return new(DateTimeOffset.FromUnixTimeSeconds(end.Applied), _keys, _differences, _examples);
        }
        finally
        {
            await Task.WhenAll(primaryHold.ReleaseAsync(), standbyHold.ReleaseAsync()).ConfigureAwait(false);
        }

        async Task<KvSnapshotHold> HoldAsync(Site site) =>
            await new KeyspaceDrops(site.Cluster, await site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false))
                .HoldAsync(scope.Keyspaces, Ambient.NewId() >> 1,
                    HoldTime, time, notices.Warn, cancellationToken).ConfigureAwait(false);

        Func<string, IAsyncEnumerable<KvEntry>> Scan(IBackupCluster cluster, IEnumerable<KvRangeRevision> ranges) =>
            keyspace => ranges.Where(taken => taken.Range.Keyspace == keyspace && taken.Revision > 0)
                .OrderBy(taken => RangeBounds.Of(taken.Range).Start, StringComparer.Ordinal).ToAsyncEnumerable()
                .SelectMany(taken => cluster.ReadRangeAsync(taken.Range, taken.Revision, default, cancellationToken))
                .SelectMany(part => part.Entries);
    }

    /// <summary>
    /// Definitions have no snapshots, so one counts as different if the follower does not make it equal in time.
    /// </summary>
    /// <returns>The position at the last comparison.</returns>
    private async Task<StandbyPosition> CompareDefinitionsAsync(Site primary, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        List<KvStandbyDifference>? lasting = null;
        for (var started = time.GetTimestamp(); ; await pause(cancellationToken).ConfigureAwait(false))
        {
            var position =
                Promotion.RequirePromotable(await standby.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false));
            var found = await DefinitionComparison.RunAsync(primary, standby, position, cancellationToken)
                .ConfigureAwait(false);
            lasting = found.FindAll(each => lasting?.Exists(other => other.Definition == each.Definition) ?? true);
            if (lasting.Count > 0 && time.GetElapsedTime(started) < timeout) continue;
            _differences += lasting.Count;
            _examples.AddRange(lasting.Take(ExamplesMax));
            return position;
        }
    }

    private async Task<(StandbyPosition, IReadOnlyList<KvRangeRevision>)> AwaitFollowerAsync(StandbyPosition start,
        PrimarySnapshot expected, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var log = backup.LogNamed(start.Log);
        var (scope, saved) = (PrimarySnapshot.ScopeOf(start.Keyspaces.Live), default(long?));
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < timeout;)
        {
            var role = await standby.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            var position = Promotion.RequirePromotable(role);
            if (position.Backup != start.Backup || !start.Keyspaces.Live.TrueForAll(position.Keyspaces.Has))
                throw new KvBackupException(KvBackupError.Failed, "a keyspace was replaced meanwhile; verify again");
            if (saved is null
                && expected.IsSavedBy(await log.ReadAsync(position.Read, cancellationToken).ConfigureAwait(false)))
                saved = position.Read;
            if (position.Segment > saved && position.Begun == position.Applied)
            {
                var taken = await standby.Cluster.History.SnapshotAsync(scope, cancellationToken).ConfigureAwait(false);
                var after = await standby.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
                if ((after.Fence, after.Step) == (role.Fence, role.Step)) return (position, taken);
            }
            await pause(cancellationToken).ConfigureAwait(false);
        }
        throw new KvBackupException(KvBackupError.Failed, "the standby has not reached the primary's state within "
            + $"{timeout.TotalSeconds} s. Make sure that the backup and the follower are running, or wait longer.");
    }

    /// <summary>Returns the last write to each key that the follower has applied between two positions.</summary>
    private async Task<Dictionary<(string, KvBytes), BackupEntry>> ReadWritesAsync(StandbyPosition start,
        StandbyPosition end, CancellationToken cancellationToken)
    {
        var (log, writes) = (backup.LogNamed(start.Log), new Dictionary<(string, KvBytes), BackupEntry>());
        for (var number = start.Segment; number <= end.Read; number++)
        {
            var segment = await log.ReadAsync(number, cancellationToken).ConfigureAwait(false);
            var lines = SegmentLines.ReadBetween(
                await log.Files.ReadFileAsync(segment.File, cancellationToken).ConfigureAwait(false),
                log.Files.UnwrapKey(segment, backup.UserKey), segment, start.Applied, end.Applied);
            foreach (var (key, write) in lines.Writes) writes[key] = write;
        }
        return writes;
    }

    private async Task CompareAsync(string keyspace, Func<string, IAsyncEnumerable<KvEntry>> primary,
        Func<string, IAsyncEnumerable<KvEntry>> copy, Dictionary<KvBytes, BackupEntry> later,
        Func<BackupEntry, BackupEntry, string?> findDifference, CancellationToken cancellationToken)
    {
        var overwritten = later.Keys.ToHashSet();
        await using var expected = primary(keyspace).Where(entry => !overwritten.Contains(entry.Key))
            .GetAsyncEnumerator(cancellationToken);
        var hasNext = await expected.MoveNextAsync().ConfigureAwait(false);
        await foreach (var entry in copy(keyspace).WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            var wanted = later.Remove(entry.Key, out var write) && write.Version > 0 ? write : default(BackupEntry?);
            while (hasNext && expected.Current.Key.Span.SequenceCompareTo(entry.Key.Span) is <= 0 and var order)
            {
                if (order == 0) wanted = Describe(expected.Current);
                else Count(keyspace, expected.Current.Key, "is missing");
                hasNext = await expected.MoveNextAsync().ConfigureAwait(false);
            }
            Count(keyspace, entry.Key, wanted is { } other ? findDifference(other, Describe(entry)) : "is extra");
        }
        for (; hasNext; hasNext = await expected.MoveNextAsync().ConfigureAwait(false))
            Count(keyspace, expected.Current.Key, "is missing");
        foreach (var write in later.Values.Where(write => write.Version > 0)) Count(keyspace, write.Key, "is missing");
    }

    private static BackupEntry Describe(KvEntry entry) =>
        new("", entry.Key, entry.Value, entry.Lease.IsNone ? null : entry.Lease.ToString(), entry.Version)
        {
            CreateRevision = entry.CreateRevision,
            Expires = entry.TimeToLive is null ? null : DateTimeOffset.MaxValue,
        };

    private static string? FindDifference(BackupEntry wanted, BackupEntry found) =>
        wanted.Value != found.Value ? "has another value"
        : Math.Min(wanted.Version, long.MaxValue) != found.Version ? "has another version"
        // The standby stores the lease that a put has created for its own key as a TTL.
        : wanted is { Lease: not null, Expires: not null } && found.Expires is not null ? null
        : wanted.Lease is null != found.Lease is null ? "differs in its lease"
        : wanted.Lease is null && wanted.Expires is null != found.Expires is null ? "differs in its TTL"
        : null;

    /// <summary>
    /// Also compares what decides the holder of an etcd lock. Mod revisions keep their order, but are higher after a
    /// revision that was too large for one batch.
    /// </summary>
    private static string? FindEtcdDifference(BackupEntry wanted, BackupEntry found) => FindDifference(wanted, found)
        ?? (wanted.CreateRevision != found.CreateRevision
            ? "has another create revision. If a release before 0.7.0 has copied it, set up the standby again"
            : wanted.Expires is null && wanted.LeaseId != found.LeaseId ? "differs in its lease" : null);

    private void Count(string keyspace, KvBytes key, string? difference)
    {
        _keys++;
        if (difference is not null && _differences++ < ExamplesMax) _examples.Add(new(keyspace, key, difference));
    }
}
