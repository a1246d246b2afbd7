using KvStore.Backup.Clusters;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Backup.Standby;
using KvStore.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Backup;

/// <summary>Runs and promotes a standby, which is a cluster that follows the continuous backup of another.</summary>
/// <remarks>
/// The operations require an administrator. Each can be repeated after a failure, and throws the
/// same exceptions as those of <see cref="KvBackupStore"/>. No client is ever disposed.
/// </remarks>
public sealed class KvStandby
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly TimeProvider _time = Ambient.Time;
    private readonly Notices _notices;
    private readonly Site _site;

    /// <summary>Prepares the operations without accessing the cluster.</summary>
    /// <param name="client">A client of the standby, or of the cluster to close or reopen.</param>
    /// <param name="logger">Receives progress and warnings.</param>
    public KvStandby(IKvClient client, ILogger? logger = null)
    {
        _notices = BackupLogMessages.ToNotices(logger ?? NullLogger.Instance);
        _site = SiteOf(client);
    }

    /// <summary>
    /// Makes an empty cluster a standby, fills it from a continuous backup, and applies the backup's changes until the
    /// standby is promoted or the token is cancelled. Transient failures after the start are logged and retried.
    /// </summary>
    /// <exception cref="KvBackupException">The cluster is not empty, or has been promoted.</exception>
    public Task RunAsync(KvBackupStore backup, KvStandbyOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(backup);
        options ??= new KvStandbyOptions();
        ArgumentOutOfRangeException.ThrowIfLessThan(options.Delay, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.Delay, KvPruneOptions.KeepForMax);
        return new StandbyFollower(_site, backup.ToFollowed(), options, _time, _notices).RunAsync(cancellationToken);
    }

    /// <summary>
    /// Opens the standby for writes after its primary is lost. Writes that the backup has not stored are lost.
    /// </summary>
    /// <param name="backup">The location, or null if it is lost. The standby catches up from it, and the old primary's
    /// continuous backup learns from it that it must close its cluster.</param>
    /// <param name="options">The recovery point, and whether the promotion is a trial.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <returns>The time before which the cluster has every acknowledged write of the old primary.</returns>
    public Task<DateTimeOffset> PromoteAsync(KvBackupStore? backup, KvPromotionOptions? options = null,
        CancellationToken cancellationToken = default) =>
        new Promotion(_site, backup?.ToFollowed(), _time, _notices, PauseAsync)
            .RunAsync(options ?? new KvPromotionOptions(), cancellationToken);

    /// <summary>
    /// Closes the primary to writes, applies all its writes to the standby, and promotes the standby. After a failure,
    /// at most one cluster accepts writes. Repeat the call, or go back with <see cref="AbortAsync"/>.
    /// </summary>
    /// <param name="backup">The location, to which the primary's continuous backup must be writing.</param>
    /// <param name="primary">A client of the primary.</param>
    /// <param name="timeout">How long to wait for the backup to store the last writes.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <returns>A time after the primary's last write.</returns>
    public Task<DateTimeOffset> SwitchOverAsync(KvBackupStore backup, IKvClient primary, TimeSpan timeout,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(backup);
        return new Switchover(_site, _time, _notices, PauseAsync)
            .RunAsync(SiteOf(primary), backup.ToFollowed(), timeout, cancellationToken);
    }

    /// <summary>Undoes a promotion or a switchover that has failed, so that the follower can continue.</summary>
    /// <param name="primary">A client of the primary, which is reopened if the switchover has closed it.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <exception cref="KvBackupException">The promotion has gone too far, and can only be repeated.</exception>
    public Task AbortAsync(IKvClient? primary = null, CancellationToken cancellationToken = default) =>
        new Switchover(_site, _time, _notices, PauseAsync)
            .AbortAsync(primary is null ? null : SiteOf(primary), cancellationToken);

    /// <summary>
    /// Compares the keyspaces, indexes and users of the standby and its primary, and then their keys at one point in
    /// time. Both keep running.
    /// </summary>
    /// <param name="backup">The location that the standby follows.</param>
    /// <param name="primary">A client of the primary.</param>
    /// <param name="timeout">How long to wait for the standby to reach the primary's current state.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public Task<KvStandbyComparison> VerifyAsync(KvBackupStore backup, IKvClient primary, TimeSpan timeout,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(backup);
        return new StandbyVerifier(_site, backup.ToFollowed(), _time, _notices, PauseAsync)
            .RunAsync(SiteOf(primary), timeout, cancellationToken);
    }

    /// <summary>Makes a primary read-only. It then refuses writes, renews no lease and expires no key.</summary>
    public Task CloseAsync(CancellationToken cancellationToken = default) =>
        Switchover.CloseAsync(_site, "", _time, cancellationToken);

    /// <summary>
    /// Closes a primary that has returned after its standby was promoted. It then serves only stale reads, so that
    /// readers move to the successor too.
    /// </summary>
    /// <param name="successorClusterId">The id of the promoted standby.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <exception cref="KvBackupException">The id is that of this cluster.</exception>
    public async Task CloseReplacedAsync(string successorClusterId, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(successorClusterId);
        var map = await _site.Cluster.MapAsync(cancellationToken).ConfigureAwait(false);
        if (map.ClusterId.Equals(successorClusterId, StringComparison.OrdinalIgnoreCase))
            throw new KvBackupException(KvBackupError.InvalidArgument,
                "this cluster is the successor, so it was not closed. Give only the endpoints of the old primary.");
        await Switchover.CloseAsync(_site, successorClusterId, _time, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Opens a read-only cluster for writes again. If a switchover has closed it, the caller must be sure that the
    /// standby was not promoted. <see cref="AbortAsync"/> checks that. An unfinished restore of the whole cluster is
    /// abandoned, so the cluster may lack keys, indexes, quotas and users.
    /// </summary>
    public async Task ReopenAsync(CancellationToken cancellationToken = default)
    {
        var role = await _site.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
        await Switchover.ReopenAsync(_site, role, _time, cancellationToken).ConfigureAwait(false);

        if (role.IsRestoring)
            await RestoreRole.AbandonAsync(_site.Cluster, _time, _notices, cancellationToken).ConfigureAwait(false);
    }

    private Site SiteOf(IKvClient client) =>
        new(new ConnectedCluster(client), client.Cluster.Standby, new ConnectedChanges(client, _time, _notices));

    private Task PauseAsync(CancellationToken cancellationToken) => Task.Delay(PollInterval, _time, cancellationToken);
}
