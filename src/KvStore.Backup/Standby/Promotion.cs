using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Continuous;
using KvStore.Backup.Following;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Standby;
using KvStore.Shared.Versions;

namespace KvStore.Backup.Standby;

/// <summary>
/// Turns a standby into a primary. It stops the follower, completes a second, raises the ids and opens the groups, and
/// touches no other key. Repeating it after a failure continues it.
/// </summary>
/// <param name="site">The standby.</param>
/// <param name="backup">The location, or null if it is lost.</param>
/// <param name="time">The clock.</param>
/// <param name="notices">Receives the warnings.</param>
/// <param name="pause">Waits briefly before the cluster or the location is polled again.</param>
internal sealed class Promotion(Site site, FollowedBackup? backup, TimeProvider time, Notices notices,
    Func<CancellationToken, Task> pause)
{
    /// <summary>How long a promotion without the location waits for a follower to finish its step.</summary>
    private static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long a listed segment may stay unreadable. NFS caches a missing name for up to a minute.</summary>
    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(75);

    /// <summary>The seconds by which a healthy, running backup can be behind its cluster.</summary>
    private const int BackupLagSecondsMax = 10;

    /// <summary>Returns the recovery point of a cluster that has been promoted, or null.</summary>
    public static DateTimeOffset? ResultOf(KvClusterRole role) =>
        role.Kind == KvClusterRoleKind.Primary ? role.AppliedUntil : null;

    /// <exception cref="KvBackupException">The cluster is not a standby with a consistent state.</exception>
    public static StandbyPosition RequirePromotable(KvClusterRole role) => role switch
    {
        { Kind: KvClusterRoleKind.Primary or KvClusterRoleKind.ReadOnly } => throw new KvBackupException(
            KvBackupError.Failed, "the cluster is not a standby. Check the endpoints (kvctl standby status)."),
        { AppliedUntil: null } => throw new KvBackupException(KvBackupError.Failed,
            "the standby has not loaded a full backup yet. Keep kvctl standby run running until it has."),
        _ => StandbyPosition.Of(role)!,
    };

    /// <exception cref="KvBackupException">The cluster was promoted as a trial.</exception>
    public static void RequireNoTrial(KvClusterRole role)
    {
        if (role.IsTrial)
            throw new KvBackupException(KvBackupError.Failed, "the cluster was promoted as a trial, so it may have "
                + "test data and lacks later writes. Nothing was changed. Wipe it, and set up a new standby.");
    }

    /// <returns>The time before which the cluster has all writes of its source.</returns>
    public async Task<DateTimeOffset> RunAsync(KvPromotionOptions options, CancellationToken cancellationToken)
    {
        if (options.IsTrial)
            await site.Cluster.RequireAsync(ClusterFeature.TrialPromotions, cancellationToken).ConfigureAwait(false);
        if (backup is not null) await CheckLocationAsync(backup, options, cancellationToken).ConfigureAwait(false);
        var (started, claim) = (time.GetTimestamp(), default(RoleClaim));
        while (claim is null)
        {
            var role = await site.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            if (ResultOf(role) is { } done)
            {
                await RepeatAsync(role, done, options, cancellationToken).ConfigureAwait(false);
                return done;
            }
            var read = RequirePromotable(role);
            if (read.Stage == StandbyStage.Final) RequireSamePoint(read.Applied, options);
            else RequireReachable(read, options);
            if (backup is not null || read.Begun == read.Applied || options.AllowTornTransactions
                || read.Stage == StandbyStage.Final)
                claim = await RoleClaim.TryTakeAsync(site, role, role with { Kind = KvClusterRoleKind.Promoting }, time,
                    cancellationToken).ConfigureAwait(false);
            else if (time.GetElapsedTime(started) < StepTimeout) await pause(cancellationToken).ConfigureAwait(false);
            else
                throw new KvBackupException(KvBackupError.Failed, "the follower stopped while it applied the writes "
                    + $"from {RecoveryPoints.Format(read.Applied)} on. Give the backup's location to finish them, or "
                    + "accept parts of transactions (kvctl: --allow-torn). Nothing was changed.");
        }
        if (backup is null)
            notices.Warn("without the backup's location, the promotion gives up the stored writes from "
                + $"{RecoveryPoints.Format(claim.Position!.Applied)} on, and cannot tell whether another standby has "
                + "been promoted. Repeat it with the location as soon as you can, to check that.");
        else if (claim.Position!.Stage != StandbyStage.Final)
            await CatchUpAsync(claim, backup, options, cancellationToken).ConfigureAwait(false);
        return await FinishAsync(claim, closed: null, options, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Checks that a finished promotion was the same one, and writes its marker if it had none.</summary>
    private async Task RepeatAsync(KvClusterRole role, DateTimeOffset point, KvPromotionOptions options,
        CancellationToken cancellationToken)
    {
        if (!options.IsTrial) RequireNoTrial(role);
        else if (!role.IsTrial)
            throw new KvBackupException(KvBackupError.Failed, "the cluster has already replaced its primary, so it "
                + "cannot be a trial. Nothing was changed. Give only the endpoints of the standby to promote.");

        if (backup is not null) await RequireSourceAsync(backup, role, cancellationToken).ConfigureAwait(false);
        RequireSamePoint(point.ToUnixTimeSeconds(), options);
        if (backup is not null && !options.IsTrial
            && await WriteMarkerAsync(backup, role.PredecessorIds, point, cancellationToken).ConfigureAwait(false)
                is { } rival)
            throw rival;
    }

    /// <summary>Opens a standby at its current position.</summary>
    /// <param name="claim">The claim of the promotion.</param>
    /// <param name="closed">The role of the primary if a switchover has closed and drained it, or null.</param>
    /// <param name="options">Whether the promotion is a trial, which has no predecessors and writes no marker.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public async Task<DateTimeOffset> FinishAsync(RoleClaim claim, KvClusterRole? closed, KvPromotionOptions options,
        CancellationToken cancellationToken)
    {
        var position = await claim.DropObsoleteAsync(claim.Position!, cancellationToken).ConfigureAwait(false);
        var point = DateTimeOffset.FromUnixTimeSeconds(position.Applied);
        if (position.Begun > position.Applied)
            notices.Warn($"the cluster may have parts of transactions from {RecoveryPoints.Format(point)} on");
        position = position with { Stage = StandbyStage.Final, ClosedFence = closed?.Fence ?? 0 };
        await claim.ReplaceAsync(position.StoreIn(claim.Role), time, cancellationToken).ConfigureAwait(false);
        var source = claim.Role.SourceClusterId;
        IReadOnlyList<string> predecessors =
            options.IsTrial ? [] : [source, .. closed?.PredecessorIds ?? position.Predecessors ?? []];
        var leases = position.Leases.ConvertAll(id => new KvLeaseId(id));
        if (backup is not null)
        {
            KvBackupException? rival = null;
            try
            {
                var catalog = await BackupCatalog.ReadAsync(backup.Storage, cancellationToken).ConfigureAwait(false);
                var newest = catalog.Finished.FindLast(full => full.Manifest.ClusterId == source);
                leases.AddRange(newest?.Manifest.KnownLeases ?? []);
                if (closed is null && newest?.Manifest.Started > point.AddSeconds(BackupLagSecondsMax))
                    notices.Warn($"the full backup {newest.Folder.Path} is newer than the recovery point. To get its "
                        + "writes, restore it into a new cluster.");
                if (!options.IsTrial)
                    rival = await WriteMarkerAsync(backup, predecessors, point, cancellationToken)
                        .ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or KvBackupException)
            {
                notices.Warn($"{backup.Path} has no marker, so its backup will not close the old primary: {e.Message}");
            }
            if (rival is not null) throw rival;
        }
        await site.Changes.PrepareRestoreAsync(claim.Role.Fence, position.Revision, leases,
            position.EtcdRevisions ?? [], cancellationToken).ConfigureAwait(false);
        await claim.ReplaceAsync(claim.Role with
        {
            Kind = KvClusterRoleKind.Primary, Position = closed is null ? default : claim.Role.Position,
            PredecessorIds = predecessors,
        }, time, cancellationToken).ConfigureAwait(false);
        try
        {
            await site.Changes.ReportIndexesAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            notices.Warn($"the cluster is promoted, but the state of its indexes is unknown: {e.Message}");
        }
        return point;
    }

    /// <summary>
    /// Checks that a promoted cluster has followed this location, so that the command repeats its promotion. Endpoints
    /// of both sites lead to the primary, which may have been promoted long ago.
    /// </summary>
    private static async Task RequireSourceAsync(FollowedBackup location, KvClusterRole role,
        CancellationToken cancellationToken)
    {
        var catalog = await BackupCatalog.ReadAsync(location.Storage, cancellationToken).ConfigureAwait(false);
        if (!catalog.Finished.Exists(full => full.Manifest.ClusterId == role.SourceClusterId))
            throw new KvBackupException(KvBackupError.Failed, $"the cluster is already a primary, and {location.Path} "
                + $"has no backup of the cluster that it has replaced ({role.SourceClusterId}). Nothing was changed. "
                + "Give only the endpoints of the standby to promote, and the location that it follows.");
    }

    private async Task<KvBackupException?> WriteMarkerAsync(FollowedBackup location, IReadOnlyList<string> replaced,
        DateTimeOffset point, CancellationToken cancellationToken)
    {
        var own = (await site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false)).ClusterId;
        var marker = new PromotionMarker(replaced[0], own, point) { Generation = replaced.Count };
        return await marker.WriteAsync(location.Storage, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Makes the checks that need the location, while the follower still runs.</summary>
    private async Task CheckLocationAsync(FollowedBackup location, KvPromotionOptions options,
        CancellationToken cancellationToken)
    {
        var role = await site.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
        var position = StandbyPosition.Of(role);
        // A trial must not finish a real promotion whose marker has already closed the primary.
        if (position?.Stage == StandbyStage.Following || options.IsTrial)
            await PromotionMarker.RequireNoOtherAsync(location.Storage, role.SourceClusterId, cancellationToken)
                .ConfigureAwait(false);
        if (position is not { Stage: StandbyStage.Following }) return;
        // Catching up cannot be undone, so a mistyped time must not cost a delayed standby its delay.
        if (!position.IsDelayed || options.RecoveryPoint is not { } point) return;
        var end = await ListEndAsync(location, position, cancellationToken).ConfigureAwait(false);
        var until = Math.Max(position.Applied, await end.ReadUntilAsync(cancellationToken).ConfigureAwait(false));
        if (until < point.ToUnixTimeSeconds())
            throw new KvBackupException(KvBackupError.Failed,
                $"the log ends at {RecoveryPoints.Format(until)}, before the recovery point. Nothing was changed.");
    }

    private static void RequireSamePoint(long reached, KvPromotionOptions options)
    {
        if (options.RecoveryPoint is { } point && point.ToUnixTimeSeconds() != reached)
            throw new KvBackupException(KvBackupError.Failed, "an earlier promotion has fixed the recovery point at "
                + $"{RecoveryPoints.Format(reached)}. For another time, restore the backup into a new cluster.");
    }

    private void RequireReachable(StandbyPosition position, KvPromotionOptions options)
    {
        if (options.RecoveryPoint is not { } point)
        {
            if (position.IsDelayed && backup is not null)
                throw new KvBackupException(KvBackupError.InvalidArgument, "the standby is delayed on purpose, so "
                    + "choose up to which time it catches up (kvctl: --at). Nothing was changed.");
        }
        else if (backup is null || point.ToUnixTimeSeconds() < position.Begun)
            throw new KvBackupException(KvBackupError.InvalidArgument, "a recovery point needs the backup's location, "
                + $"and cannot precede {RecoveryPoints.Format(position.Begun)}. Nothing was changed.");
    }

    private async Task CatchUpAsync(RoleClaim claim, FollowedBackup location, KvPromotionOptions options,
        CancellationToken cancellationToken)
    {
        var applier = new LogApplier(claim, new StandbyWriter(claim, time), location);
        var limit = options.RecoveryPoint?.ToUnixTimeSeconds() ?? long.MaxValue;
        try
        {
            var end = await ListEndAsync(location, claim.Position!, cancellationToken).ConfigureAwait(false);
            await ApplyListedAsync(applier, end, limit, cancellationToken).ConfigureAwait(false);
            var (applied, last) = (claim.Position!.Applied, applier.Last!);
            if (applied >= limit)
            {
                notices.Warn($"the cluster gives up the writes from {RecoveryPoints.Format(applied)} on");
                return;
            }
            var unreached =
                await end.DescribeUnreachedAsync(location, last.Number, cancellationToken).ConfigureAwait(false);
            if (unreached is not null || limit != long.MaxValue)
                throw new KvBackupException(KvBackupError.Failed, $"the log ends at {RecoveryPoints.Format(applied)}, "
                    + (unreached is null ? "before the recovery point" : $"but {unreached}"));
            if (!options.IsTrial) WarnOfDoubts(end, last);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or KvBackupException)
        {
            throw new KvBackupException((e as KvBackupException)?.Error ?? KvBackupError.Failed,
                $"{e.Message}. The standby is still closed. Repeat the promotion, without the location to give up its "
                + "newer writes, or let the follower continue (kvctl standby abort).", e);
        }
    }

    /// <summary>
    /// Applies the listed segments up to the limit, and stops at the first end of the log after them, because the
    /// backup of a primary that is still alive keeps growing.
    /// </summary>
    private async Task ApplyListedAsync(LogApplier applier, LogEnd end, long limit, CancellationToken cancellationToken)
    {
        for (var (awaited, since) = (0L, 0L); ;)
        {
            var hasAdvanced = await applier.StepAsync(limit, cancellationToken).ConfigureAwait(false);
            if (hasAdvanced && applier.BlockedAt is null) continue;
            if (applier.BlockedAt is not { } next || next > end.Consecutive) return;
            var problem = $"{end.Log.Files.PathOf(LogFolder.ManifestName(next))} is listed, but cannot be read";
            if (next != awaited)
            {
                notices.Inform($"{problem} yet; waiting");
                (awaited, since) = (next, time.GetTimestamp());
            }
            if (time.GetElapsedTime(since) > LookupTimeout) throw new KvBackupException(KvBackupError.Failed, problem);
            await pause(cancellationToken).ConfigureAwait(false);
        }
    }

    private static Task<LogEnd> ListEndAsync(FollowedBackup location, StandbyPosition position,
        CancellationToken cancellationToken) =>
        LogEnd.ListAsync(location.LogNamed(position.Log), position.Read, cancellationToken);

    private void WarnOfDoubts(LogEnd end, SegmentManifest last)
    {
        if (end.Files.ContainsKey(last.Number + 1))
            notices.Warn($"the writes in {end.Log.Files.PathOf(LogFolder.FileName(last.Number + 1))} are given up, "
                + "because the file has no manifest");
        if (last.Latest - last.Until > BackupLagSecondsMax)
            notices.Warn($"the stored writes from {RecoveryPoints.Format(last.Until)} to "
                + $"{RecoveryPoints.Format(last.Latest)} are given up, because not every range is stored that far");
        if ((time.GetUtcNow() - last.Written).TotalSeconds <= BackupLagSecondsMax)
            notices.Warn($"the old primary was still running at {RecoveryPoints.Format(last.Written)}. Its backup "
                + "closes it, and the writes that it accepts until then are lost.");
    }
}
