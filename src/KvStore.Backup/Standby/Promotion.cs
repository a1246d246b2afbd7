using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Standby;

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
    private const int PredecessorsMax = 16;

    /// <summary>How long a promotion without the location waits for a follower to finish its step.</summary>
    private static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(5);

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

    /// <returns>The time before which the cluster has all writes of its source.</returns>
    public async Task<DateTimeOffset> RunAsync(KvPromotionOptions options, CancellationToken cancellationToken)
    {
        var (started, claim) = (time.GetTimestamp(), default(RoleClaim));
        while (claim is null)
        {
            var role = await site.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            if (ResultOf(role) is { } done)
            {
                if (backup is not null)
                    await WriteMarkerAsync(backup, role.SourceClusterId, done, cancellationToken).ConfigureAwait(false);
                return done;
            }
            var read = RequirePromotable(role);
            if (read.Stage != StandbyStage.Final) RequireReachable(read, options);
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
        if (backup is not null && claim.Position!.Stage != StandbyStage.Final)
            await CatchUpAsync(claim, backup, options, cancellationToken).ConfigureAwait(false);
        return await FinishAsync(claim, closed: null, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Opens a standby at its current position.</summary>
    /// <param name="claim">The claim of the promotion.</param>
    /// <param name="closed">The role of the primary if a switchover has closed and drained it, or null.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public async Task<DateTimeOffset> FinishAsync(RoleClaim claim, KvClusterRole? closed,
        CancellationToken cancellationToken)
    {
        var position = await claim.DropObsoleteAsync(claim.Position!, cancellationToken).ConfigureAwait(false);
        var point = DateTimeOffset.FromUnixTimeSeconds(position.Applied);
        if (position.Begun > position.Applied)
            notices.Warn($"the cluster may have parts of transactions from {RecoveryPoints.Format(point)} on");
        position = position with { Stage = StandbyStage.Final, ClosedFence = closed?.Fence ?? 0 };
        await claim.ReplaceAsync(position.StoreIn(claim.Role), time, cancellationToken).ConfigureAwait(false);
        var source = claim.Role.SourceClusterId;
        var leases = position.Leases.ConvertAll(id => new KvLeaseId(id));
        if (backup is not null)
        {
            try
            {
                var catalog = await BackupCatalog.ReadAsync(backup.Storage, cancellationToken).ConfigureAwait(false);
                leases.AddRange(
                    catalog.Finished.FindLast(full => full.Manifest.ClusterId == source)?.Manifest.KnownLeases ?? []);
                await WriteMarkerAsync(backup, source, point, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or KvBackupException)
            {
                notices.Warn($"{backup.Path} has no marker, so the old primary's backup will not stop: {e.Message}");
            }
        }
        await site.Changes.PrepareRestoreAsync(claim.Role.Fence, position.Revision, leases, cancellationToken)
            .ConfigureAwait(false);
        var predecessors = closed?.PredecessorIds ?? position.Predecessors ?? [];
        await claim.ReplaceAsync(claim.Role with
        {
            Kind = KvClusterRoleKind.Primary, Position = closed is null ? default : claim.Role.Position,
            PredecessorIds = [.. predecessors.Prepend(source).Take(PredecessorsMax)],
        }, time, cancellationToken).ConfigureAwait(false);
        if (position.Keyspaces.Live.Exists(keyspace => keyspace.Indexes is not null))
            notices.Warn("the indexes are being built. Until then, their queries fail and unique ones accept no new "
                + "value; kvctl index list shows the progress");
        return point;
    }

    private async Task WriteMarkerAsync(FollowedBackup location, string source, DateTimeOffset point,
        CancellationToken cancellationToken)
    {
        var own = (await site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false)).ClusterId;
        await new PromotionMarker(source, own, point).WriteAsync(location.Storage, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Fails if the log ends before the wanted time, or at a gap after which the backup continues.</summary>
    private static async Task RequireCaughtUpAsync(RoleClaim claim, LogApplier applier, FollowedBackup location,
        long limit, CancellationToken cancellationToken)
    {
        var position = claim.Position!;
        if (position.Applied >= limit) return;
        var reached = $"the log ends at {RecoveryPoints.Format(position.Applied)}";
        if (limit != long.MaxValue)
            throw new KvBackupException(KvBackupError.Failed, $"{reached}, before the recovery point");
        // Listing the segments takes time in proportion to their number, so it needs a sign that the backup continues.
        var folders = await LogFolder.ListAllAsync(location.Storage, cancellationToken).ConfigureAwait(false);
        if (folders.TrueForAll(log => string.CompareOrdinal(log.Files.Name, position.Log) <= 0)
            && !await location.LogOf(position).HasAsync(applier.Last!.Number + 2, cancellationToken)
                .ConfigureAwait(false))
            return;
        var backups = await BackupCatalog.ReadAsync(location.Storage, cancellationToken).ConfigureAwait(false);
        var logs = await LogCatalog.ReadAsync(location.Storage, backups.Finished, cancellationToken)
            .ConfigureAwait(false);
        if (logs.Windows.FindLast(window => window.Last.ClusterId == claim.Role.SourceClusterId
            && window.From <= window.Until && window.Until > position.Applied
            && (window.Log.Files.Name != position.Log || window.First > applier.BlockedAt)) is { } later)
            throw new KvBackupException(KvBackupError.Failed,
                $"{reached}, but after a gap the backup has the writes before {RecoveryPoints.Format(later.Until)}");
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
            // Stop at the first end of the log, because the backup of a primary that is still alive keeps growing.
            for (var isBehind = true; isBehind;)
                isBehind = await applier.StepAsync(limit, cancellationToken).ConfigureAwait(false)
                    && applier.BlockedAt is null;
            await RequireCaughtUpAsync(claim, applier, location, limit, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or KvBackupException)
        {
            throw new KvBackupException((e as KvBackupException)?.Error ?? KvBackupError.Failed,
                $"{e.Message}. The standby is still closed. Repeat the promotion, without the location to give up its "
                + "newer writes, or let the follower continue (kvctl standby abort).", e);
        }
    }
}
