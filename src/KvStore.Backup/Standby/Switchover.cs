using KvStore.Backup.Following;
using KvStore.Backup.Progress;
using KvStore.Client;
using KvStore.Client.Standby;

namespace KvStore.Backup.Standby;

/// <summary>
/// Moves the writes from a primary to its standby without a loss. At most one of the clusters is open at any time:
/// the standby opens only under a claim that was taken before the primary was closed, and an abort revokes that claim
/// before it reopens the primary.
/// </summary>
/// <param name="standby">The standby.</param>
/// <param name="time">The clock.</param>
/// <param name="notices">Receives the progress.</param>
/// <param name="pause">Waits briefly before the location is polled again.</param>
internal sealed class Switchover(Site standby, TimeProvider time, Notices notices, Func<CancellationToken, Task> pause)
{
    /// <summary>Closes a primary to writes, and returns when every group refuses them.</summary>
    /// <param name="primary">The cluster.</param>
    /// <param name="successor">The id of the standby that is about to replace it, or empty.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public static Task<RoleClaim> CloseAsync(Site primary, string successor, TimeProvider time,
        CancellationToken cancellationToken) =>
        RoleClaim.TakeAsync(primary, role => role switch
        {
            { Kind: KvClusterRoleKind.Standby or KvClusterRoleKind.Promoting } =>
                throw Failed("the cluster to close is a standby, which accepts no writes anyway"),
            { SuccessorClusterId: [_, ..] other } when successor.Length > 0 && other != successor =>
                throw Failed($"a switchover to another standby ({other}) has closed the primary"),
            _ => role with
            {
                Kind = KvClusterRoleKind.ReadOnly,
                SuccessorClusterId = successor.Length > 0 ? successor : role.SuccessorClusterId,
            },
        }, time, cancellationToken);

    /// <summary>Opens a read-only cluster or an unused standby, unless its role has changed meanwhile.</summary>
    public static async Task ReopenAsync(Site primary, KvClusterRole read, TimeProvider time,
        CancellationToken cancellationToken)
    {
        if (read.Kind == KvClusterRoleKind.Primary) return;
        if (read.Kind != KvClusterRoleKind.ReadOnly && read.Position.Length > 0)
            throw Failed("a standby that has begun to load a backup is opened only by a promotion");
        var open = read with { Kind = KvClusterRoleKind.Primary, SuccessorClusterId = "" };
        _ = await RoleClaim.TryTakeAsync(primary, read, open, time, cancellationToken).ConfigureAwait(false)
            ?? throw Failed("another process has changed the role of the primary meanwhile, so it was not reopened");
    }

    /// <returns>The time before which the standby has all writes, which is after the primary's last one.</returns>
    public async Task<DateTimeOffset> RunAsync(Site primary, FollowedBackup backup, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        var (role, own) = await ReadPairAsync(primary, cancellationToken).ConfigureAwait(false);
        Promotion.RequireNoTrial(role);
        if (Promotion.ResultOf(role) is { } done)
            return StandbyPosition.Of(role) is { ClosedFence: > 0 } ? done
                : throw Failed("the standby was promoted without a switchover, so it may lack writes. Close the old "
                    + "primary with kvctl standby close.");
        var position = Promotion.RequirePromotable(role);
        if (!position.Keyspaces.IsComplete)
            throw Failed("the backup covers only some keyspaces, so a switchover would lose the others");
        if (position is { IsDelayed: true, Stage: not StandbyStage.Final })
            throw Failed("the standby is delayed on purpose. To give up the delay, run the follower with --delay 1s.");
        if (position.Stage != StandbyStage.Final)
            await PromotionMarker.RequireNoOtherAsync(backup.Storage, role.SourceClusterId, cancellationToken)
                .ConfigureAwait(false);
        var claim = await RoleClaim.TakeAsync(standby, current =>
        {
            Promotion.RequirePromotable(current);
            return current with { Kind = KvClusterRoleKind.Promoting };
        }, time, cancellationToken).ConfigureAwait(false);
        var promotion = new Promotion(standby, backup, time, notices, pause);
        if (claim.Position!.Stage == StandbyStage.Final)
        {
            // Nothing is applied any more, so the primary must have stayed closed since its last writes were.
            var former = await primary.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            return former.Kind == KvClusterRoleKind.ReadOnly && former.Fence == claim.Position.ClosedFence
                ? await promotion.FinishAsync(claim, former, new(), cancellationToken).ConfigureAwait(false)
                : throw Failed("the primary may have accepted writes since the standby stopped following it. Set up "
                    + "a new standby, or accept their loss with kvctl standby promote.");
        }
        var state = "The standby is closed, and this attempt has not closed the primary.";
        try
        {
            var writer = new StandbyWriter(claim, time);
            var applier = new LogApplier(claim, writer, backup);
            // The first round shows that the backup is running, and keeps the pause of the second round short.
            await DrainAsync(fence: 0).ConfigureAwait(false);
            state = "The primary may be closed to writes.";
            var closed = await CloseAsync(primary, own, time, cancellationToken).ConfigureAwait(false);
            state = "The primary is closed to writes.";
            notices.Inform("the primary is closed to writes; waiting for its last ones");
            // A closed primary still deletes the keys of ended leases, so repeat until a round finds nothing new.
            for (var wasBehind = true; wasBehind;)
                wasBehind = await DrainAsync(closed.Role.Fence).ConfigureAwait(false);
            await writer.CopyEtcdLeasesAsync(primary.Cluster, cancellationToken).ConfigureAwait(false);
            var users = await primary.Cluster.ExportUsersAsync(cancellationToken).ConfigureAwait(false);
            await writer.WriteUsersAsync(claim.Position, users, cancellationToken).ConfigureAwait(false);
            return await promotion.FinishAsync(claim, closed.Role, new(), cancellationToken).ConfigureAwait(false);

            async Task<bool> DrainAsync(ulong fence) => await ApplyAllAsync(claim, applier,
                await SnapshotAsync(primary, fence, timeout, cancellationToken).ConfigureAwait(false), timeout,
                cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvException or KvBackupException or IOException or OperationCanceledException)
        {
            var back = claim.Position.Stage == StandbyStage.Final ? "It is too late to go back."
                : "To go back, run kvctl standby abort with the same --primary.";
            throw new KvBackupException(KvBackupError.Failed, $"the switchover stopped: {e.Message.TrimEnd('.')}. "
                + $"{state} To go forward, repeat the switchover. {back}", e);
        }
    }

    /// <summary>Lets the follower continue after a failed promotion, and reopens the primary if it is given.</summary>
    public async Task AbortAsync(Site? primary, CancellationToken cancellationToken)
    {
        // The primary's role is read first, so that a switchover that closes it later cannot be undone by this abort.
        var closed = primary is null ? null : await primary.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
        var (role, own) = await ReadPairAsync(primary, cancellationToken).ConfigureAwait(false);
        if (role.Kind != KvClusterRoleKind.Standby)
            await RoleClaim.TakeAsync(standby, current =>
                current.Kind is KvClusterRoleKind.Primary or KvClusterRoleKind.ReadOnly
                    ? throw Failed("the cluster is not a standby, or has already been promoted. Nothing was changed.")
                : StandbyPosition.Of(current)?.Stage == StandbyStage.Final
                    ? throw Failed("the promotion has gone too far to be aborted. Repeat it instead.")
                : current with { Kind = KvClusterRoleKind.Standby }, time, cancellationToken).ConfigureAwait(false);
        if (closed?.SuccessorClusterId == own)
            await ReopenAsync(primary!, closed, time, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the standby's role and id, and checks that it follows the primary.</summary>
    private async Task<(KvClusterRole, string)> ReadPairAsync(Site? primary, CancellationToken cancellationToken)
    {
        var role = await standby.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
        if (primary is not null)
        {
            var map = await primary.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
            if (map.ClusterId != role.SourceClusterId)
                throw Failed($"the cluster is not a standby of the given primary ({map.ClusterId}). Check the "
                    + "endpoints of both clusters.");
        }
        return (role, (await standby.Cluster.MapAsync(cancellationToken).ConfigureAwait(false)).ClusterId);
    }

    /// <summary>
    /// Takes a snapshot with a cluster map that has at least this fence. The map of a lagging node may lack a keyspace
    /// or an index that was created just before the primary was closed.
    /// </summary>
    private async Task<PrimarySnapshot> SnapshotAsync(Site primary, ulong fence, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        for (var started = time.GetTimestamp(); ; await pause(cancellationToken).ConfigureAwait(false))
        {
            var map = await primary.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
            if ((map.Role?.Fence ?? 0) >= fence)
                return await PrimarySnapshot.TakeAsync(primary.Cluster, map, cancellationToken).ConfigureAwait(false);
            if (time.GetElapsedTime(started) >= timeout)
                throw Failed($"the primary's nodes have returned an outdated cluster map for {timeout.TotalSeconds} s");
        }
    }

    /// <summary>Applies every write of the primary's snapshot. It compares revisions, so no clock matters.</summary>
    /// <returns>Whether the primary had writes that the applier had not read before.</returns>
    private async Task<bool> ApplyAllAsync(RoleClaim claim, LogApplier applier, PrimarySnapshot snapshot,
        TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (started, saved) = (time.GetTimestamp(), default(long?));
        var wasBehind = applier.Last is not { } last || !snapshot.IsSavedBy(last);
        while (true)
        {
            var hasAdvanced = await applier.StepAsync(long.MaxValue, cancellationToken).ConfigureAwait(false);
            if (snapshot.IsSavedBy(applier.Last!) && snapshot.HasDefinitionsOf(applier.Last!))
                saved ??= applier.Last!.Number;
            if (claim.Position!.Segment > saved) return wasBehind;
            if (hasAdvanced && applier.BlockedAt is null) started = time.GetTimestamp();
            else if (time.GetElapsedTime(started) < timeout) await pause(cancellationToken).ConfigureAwait(false);
            else
                throw Failed($"the backup has not stored the primary's newest writes within {timeout.TotalSeconds} s. "
                    + "Make sure that kvctl backup run is running, and that the follower has not reported a gap");
        }
    }

    private static KvBackupException Failed(string message) => new(KvBackupError.Failed, message);
}
