using KvStore.Backup.Catalog;
using KvStore.Backup.Following;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Standby;

namespace KvStore.Backup.Standby;

/// <summary>
/// Keeps a standby up to date with a continuous backup. All progress is stored in the standby, so a follower can be
/// killed at any time. A follower that starts later takes over, and the earlier one waits as long as the standby
/// advances.
/// </summary>
internal sealed class StandbyFollower(Site site, FollowedBackup backup, KvStandbyOptions options, TimeProvider time,
    Notices notices)
{
    private (RoleClaim Claim, StandbyWriter Writer)? _owned;
    private LogApplier? _applier;
    /// <summary>The progress of the process that has displaced this one, and when it counts as dead.</summary>
    private (ulong Fence, ulong Step, DateTimeOffset Until)? _rival;
    private bool _hasStarted;
    private DateTimeOffset _nextSearch;
    private string? _warning;

    /// <summary>Whether the standby has been promoted, which ends the follower's work.</summary>
    public bool IsDone { get; private set; }

    /// <summary>Runs until the standby is promoted. Transient failures after the start are retried.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var hadAccess = false;
        while (!IsDone)
        {
            var pause = backup.PollInterval;
            try
            {
                var hasAdvanced = await StepAsync(cancellationToken).ConfigureAwait(false);
                hadAccess = true;
                if (hasAdvanced) continue;
            }
            // A failed precondition usually means that the claim is lost, which the next step finds out.
            catch (Exception e) when (_hasStarted && e is IOException or KvException { IsTransient: true }
                or KvPreconditionFailedException or KvCompactedException)
            {
                Warn($"{e.Message}; trying again");
                pause = TimeSpan.FromSeconds(1);
            }
            // An object store denies access for a while when its credentials or policies are replaced.
            catch (KvBackupException e) when (hadAccess && e.Error == KvBackupError.PermissionDenied)
            {
                Warn($"{e.Message}; trying again");
            }
            catch (KvPermissionDeniedException) when (_hasStarted && !options.WithoutUsers)
            {
                notices.Warn("the standby has the primary's users now, so the follower needs credentials of an "
                    + "administrator of the primary");
                throw;
            }
            await Task.Delay(pause, time, cancellationToken).ConfigureAwait(false);
        }
        notices.Inform("the standby has been promoted");
    }

    /// <summary>Runs one step, and returns whether it made progress. It may be called again after a failure.</summary>
    /// <exception cref="KvBackupException">The cluster is not suitable.</exception>
    public async Task<bool> StepAsync(CancellationToken cancellationToken)
    {
        if (!await ClaimAsync(cancellationToken).ConfigureAwait(false)) return false;
        var (claim, writer) = _owned!.Value;
        var limit = options.Delay == TimeSpan.Zero ? long.MaxValue
            : (time.GetUtcNow() - options.Delay).ToUnixTimeSeconds();
        try
        {
            if (claim.Position is { } position && await AdvanceAsync(position).ConfigureAwait(false))
            {
                (_nextSearch, _warning) = (time.GetUtcNow() + backup.SearchInterval, null);
                return true;
            }
            if (_applier is { BlockedAt: null }) return false;
        }
        catch (KvBackupException e) when (e.Error == KvBackupError.Corrupt)
        {
            Warn($"{e.Message}; the standby stays behind until a later full backup can replace its content");
        }
        return time.GetUtcNow() >= _nextSearch
            && await RestartAsync(claim, limit, cancellationToken).ConfigureAwait(false);

        async Task<bool> AdvanceAsync(StandbyPosition position)
        {
            if (position.Stage >= StandbyStage.Following)
                return await (_applier ??= new(claim, writer, backup)).StepAsync(limit, cancellationToken)
                    .ConfigureAwait(false);
            await new BaseLoader(claim, writer, backup, notices).LoadAsync(position, cancellationToken)
                .ConfigureAwait(false);
            notices.Inform("the full backup is loaded; following the log");
            return true;
        }
    }

    /// <returns>False if the follower must not write, because of a promotion or a concurrent claim.</returns>
    private async Task<bool> ClaimAsync(CancellationToken cancellationToken)
    {
        var role = await site.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
        if (_owned?.Claim.TryRefresh(role) == true) return true;
        var stored = StandbyPosition.Of(role);
        if (role.Kind != KvClusterRoleKind.Standby) _rival = null;
        else if (_owned is not null || (_rival is { } seen && (seen.Fence, seen.Step) != (role.Fence, role.Step)))
            _rival = (role.Fence, role.Step, time.GetUtcNow() + backup.SearchInterval);
        (_owned, _applier) = (null, null);
        if (time.GetUtcNow() < _rival?.Until)
        {
            Warn("waiting, because another process has taken over this standby");
            return false;
        }
        _rival = null;
        IsDone = role is { Kind: KvClusterRoleKind.Primary, SourceClusterId.Length: > 0 } && _hasStarted;
        if (role.Kind != KvClusterRoleKind.Standby && role.SourceClusterId.Length == 0)
            await RequireEmptyAsync(cancellationToken).ConfigureAwait(false);
        else if (role.Kind != KvClusterRoleKind.Standby)
        {
            if (role.Kind != KvClusterRoleKind.Promoting && !IsDone)
                throw new KvBackupException(KvBackupError.Failed,
                    "the cluster has been promoted, so it cannot follow a backup again. Use a new, empty cluster.");
            if (!IsDone) Warn("waiting, because a promotion has begun");
            _hasStarted = true;
            return false;
        }
        if (options.Delay == TimeSpan.Zero && stored is { IsDelayed: true })
            throw new KvBackupException(KvBackupError.InvalidArgument,
                "the standby is delayed on purpose. To give up the delay, run the follower with --delay 1s.");
        var wanted = role with { Kind = KvClusterRoleKind.Standby, SuccessorClusterId = "" };
        if (stored is not null) wanted = WithOptions(stored).StoreIn(wanted);
        var claim = await RoleClaim.TryTakeAsync(site, role, wanted, time, cancellationToken).ConfigureAwait(false);
        (_owned, _hasStarted) = (claim is null ? null : (claim, new StandbyWriter(claim, time)), true);
        return claim is not null;
    }

    private async Task RequireEmptyAsync(CancellationToken cancellationToken)
    {
        var map = await site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        // A wiped primary keeps its id, so its former backup may have closed it. It then refuses ordinary reads.
        foreach (var range in map.Ranges)
        {
            var parts = site.Cluster.ReadRangeAsync(range, 0, default, cancellationToken);
            if (await parts.AnyAsync(part => part.Entries.Count > 0, cancellationToken).ConfigureAwait(false))
                throw new KvBackupException(KvBackupError.Failed, "the cluster is not empty: keyspace "
                    + $"'{range.Keyspace}' has keys. A standby must be a new cluster.");
        }
        var backups = await BackupCatalog.ReadAsync(backup.Storage, cancellationToken).ConfigureAwait(false);
        RequireOtherCluster(backups.Finished.LastOrDefault()?.Manifest.ClusterId, map);
    }

    private static void RequireOtherCluster(string? source, KvClusterMap map)
    {
        if (source == map.ClusterId)
            throw new KvBackupException(KvBackupError.Failed, "the backup comes from this cluster or from one with the "
                + "same id. Connect to the standby, and bootstrap it with a different Token.");
    }

    /// <summary>Begins to load a full backup, if there is one from which the standby gets further.</summary>
    private async Task<bool> RestartAsync(RoleClaim claim, long limit, CancellationToken cancellationToken)
    {
        var (position, source) = (claim.Position, claim.Role.SourceClusterId);
        _nextSearch = time.GetUtcNow() + (position is null ? 5 * backup.PollInterval : backup.SearchInterval);
        await PromotionMarker.WarnAsync(backup.Storage, source, "To protect it, set up a new standby of its backup.",
            Warn, cancellationToken).ConfigureAwait(false);
        if (_applier?.BlockedAt is { } next
            && await backup.LogNamed(position!.Log).IsOnlyListedAsync(next, cancellationToken).ConfigureAwait(false))
            return false;
        var backups = await BackupCatalog.ReadAsync(backup.Storage, backup.UserKey, cancellationToken)
            .ConfigureAwait(false);
        backups.RequireKnownFormats();
        var logs = await LogCatalog.ReadAsync(backup.Storage, backups.Finished, backup.UserKey, cancellationToken)
            .ConfigureAwait(false);
        if (position is null) BackupSourceCluster.CheckForFollower(backups, logs);
        if (position is null) source = logs.Newest?.Last.ClusterId;
        var windows = logs.Windows.FindAll(window => window.From <= window.Until && window.Last.ClusterId == source
            && window.Base.Manifest.Definitions is not null && (position is null || GetsFurther(window, position)));
        // A delayed standby that has content must not skip its delay by loading a younger backup.
        var chosen = windows.FindLast(window => window.From <= limit)
            ?? (claim.Role.AppliedUntil is null ? windows.FirstOrDefault() : null);
        if (chosen is null)
        {
            if (position is null) Warn($"waiting, because {backup.Path} has no continuous backup to restore yet");
            return false;
        }
        RequireOtherCluster(source, await site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false));
        // A wrong key must be found before the standby gives up its content.
        chosen.Base.Folder.UnwrapKey(chosen.Base.Manifest, backup.UserKey);
        var load = WithOptions(BaseLoader.Begin(chosen, position, logs));
        var replaced = string.Join(", ", load.Keyspaces.Live.Select(keyspace => keyspace.Name).Except(load.Readable!));
        if (position is null) notices.Inform($"loading {chosen.Base.Folder.Path} of cluster {source}");
        else notices.Warn($"the backup has a gap, so the content of the keyspaces [{replaced}] is replaced by "
            + $"{chosen.Base.Folder.Path}. Until that is loaded, their reads fail and the standby cannot be promoted.");
        // A new writer imports the users again, because the etcd users vanish with the replaced keyspaces.
        (_owned, _applier) = ((claim, new StandbyWriter(claim, time)), null);
        await claim.SaveAsync(load, source!, cancellationToken).ConfigureAwait(false);
        return true;
    }

    private bool GetsFurther(RecoveryWindow window, StandbyPosition position) =>
        window.Until > position.Applied
        && (position.Stage < StandbyStage.Following
            ? string.CompareOrdinal(window.Base.Folder.Name, position.Backup) > 0
            : window.Log.Files.Name == position.Log ? window.First > _applier?.BlockedAt
            : string.CompareOrdinal(window.Log.Files.Name, position.Log) > 0);

    private StandbyPosition WithOptions(StandbyPosition position) =>
        position with { IsDelayed = options.Delay.TotalSeconds > 1, OmitsUsers = options.WithoutUsers };

    /// <summary>Reports a problem once for as long as it lasts.</summary>
    private void Warn(string message)
    {
        if (message != _warning) notices.Warn(_warning = message);
    }
}
