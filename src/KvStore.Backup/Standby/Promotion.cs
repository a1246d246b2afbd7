using KvStore.Backup.Catalog;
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
            if (ResultOf(role) is { } done) return done;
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
        return await FinishAsync(claim, [], cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Opens a standby at its current position.</summary>
    /// <param name="claim">The claim of the promotion.</param>
    /// <param name="earlier">The predecessors of the source cluster, if they are known.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public async Task<DateTimeOffset> FinishAsync(RoleClaim claim, IEnumerable<string> earlier,
        CancellationToken cancellationToken)
    {
        var position = await claim.DropObsoleteAsync(claim.Position!, cancellationToken).ConfigureAwait(false);
        var point = DateTimeOffset.FromUnixTimeSeconds(position.Applied);
        if (position.Begun > position.Applied)
            notices.Warn($"the cluster may have parts of transactions from {RecoveryPoints.Format(point)} on");
        position = position with { Stage = StandbyStage.Final };
        await claim.ReplaceAsync(position.StoreIn(claim.Role), time, cancellationToken).ConfigureAwait(false);
        var source = claim.Role.SourceClusterId;
        var leases = position.Leases.ConvertAll(id => new KvLeaseId(id));
        if (backup is not null)
        {
            var own = (await site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false)).ClusterId;
            try
            {
                var catalog = await BackupCatalog.ReadAsync(backup.Storage, cancellationToken).ConfigureAwait(false);
                leases.AddRange(
                    catalog.Finished.FindLast(full => full.Manifest.ClusterId == source)?.Manifest.KnownLeases ?? []);
                await new PromotionMarker(source, own, point).WriteAsync(backup.Storage, cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or KvBackupException)
            {
                notices.Warn($"{backup.Path} has no marker, so the old primary's backup will not stop: {e.Message}");
            }
        }
        await site.Cluster.PrepareRestoreAsync(position.Revision, leases, cancellationToken).ConfigureAwait(false);
        await site.Keyspaces.DeclareIndexesAsync(position.Keyspaces.Live, cancellationToken).ConfigureAwait(false);
        await claim.ReplaceAsync(claim.Role with
        {
            Kind = KvClusterRoleKind.Primary, Position = default,
            PredecessorIds = [.. earlier.Prepend(source).Take(PredecessorsMax)],
        }, time, cancellationToken).ConfigureAwait(false);
        return point;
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
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or KvBackupException)
        {
            throw new KvBackupException((e as KvBackupException)?.Error ?? KvBackupError.Failed,
                $"{e.Message}. The standby is still closed. Repeat the promotion, without the location if it is lost, "
                + "or let the follower continue (kvctl standby abort).", e);
        }
    }
}
