using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Full;
using KvStore.Backup.Progress;
using KvStore.Backup.Standby;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Backup.Continuous;

/// <summary>
/// Runs a continuous backup. Each step stores the new writes, and starts a full backup in the background if the log has
/// none or its newest one is too old. Transient failures, such as an unavailable cluster or a full disk, are reported
/// and retried.
/// </summary>
internal sealed class ContinuousBackup(IBackupCluster cluster, IBackupStorage storage, byte[]? userKey,
    KvContinuousBackupOptions options, TimeProvider time, Notices notices) : IAsyncDisposable
{
    /// <summary>
    /// The shortened interval between steps, which applies while the first recovery point is about to become available.
    /// </summary>
    private static readonly TimeSpan ShortInterval = TimeSpan.FromSeconds(0.5);

    private IAsyncDisposable? _lock;
    private LogWriter? _log;
    private RestorabilityMonitor _monitor = new(storage, userKey, time);
    private (Task<StoredBackup?> Task, CancellationTokenSource Cancellation)? _fullBackup;

    /// <summary>The last segment of a log whose files were lost, until a new log has replaced it.</summary>
    private SegmentManifest? _abandoned;

    /// <summary>
    /// Runs until it is cancelled. A failure of the first step is fatal, because it usually indicates a configuration
    /// error.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        for (var isFirst = true; ; isFirst = false)
        {
            var (began, wasRestorable) = (time.GetTimestamp(), _monitor.RestorableFrom is not null);
            try
            {
                await StepAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (!isFirst && e is IOException or KvException { IsTransient: true }
                or KvBackupException { Error: KvBackupError.PermissionDenied })
            {
                Ambient.Sometimes("a continuous backup retries");
                notices.Warn($"{e.Message}; trying again");
            }
            if (!wasRestorable && _monitor.RestorableFrom is { } from)
                options.OnRestorable?.Invoke(DateTimeOffset.FromUnixTimeSeconds(from));
            var isImminent = _monitor is { Base: not null, RestorableFrom: null } && ShortInterval < options.Interval;
            var pause = (isImminent ? ShortInterval : options.Interval) - time.GetElapsedTime(began);
            cancellationToken.ThrowIfCancellationRequested();
            if (pause <= TimeSpan.Zero || _log is { IsBehind: true }) continue;
            var due = Task.Delay(pause, time, cancellationToken);
            await Task.WhenAny(due, _fullBackup?.Task ?? due).ConfigureAwait(false);
        }
    }

    /// <summary>Runs one step of the continuous backup. It may be called again after a failure.</summary>
    public async Task StepAsync(CancellationToken cancellationToken)
    {
        // A full backup that has just failed is not restarted before the next step, which limits the rate of retries.
        var mayStartFullBackup = _fullBackup is null;
        if (_fullBackup is { Task.IsCompleted: true } completed)
        {
            if (await completed.Task.ConfigureAwait(false) is { } backup)
            {
                _monitor.Adopt(backup);
                _log?.RequestSegment();
            }
            await StopFullBackupAsync().ConfigureAwait(false);
        }
        if (_log is not null && await _monitor.FindLossAsync(_log.Folder, _log.Last, cancellationToken)
            .ConfigureAwait(false) is { } loss)
        {
            notices.Warn($"the newest writes cannot be restored: {loss}. Starting a new log and a new full backup.");
            _abandoned = _log.Last;
            await CloseAsync().ConfigureAwait(false);
        }
        var log = _log ??= await OpenAsync(cancellationToken).ConfigureAwait(false);
        if (await PromotionMarker.FindAsync(storage, log.Last.ClusterId, cancellationToken).ConfigureAwait(false)
            is { } promotion)
            throw await promotion.CloseSourceAsync(cluster.Role, log.Last, storage, notices.Warn, cancellationToken)
                .ConfigureAwait(false);
        log.HasFullBackup = _monitor.Base is not null;
        try
        {
            await log.SaveAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (e is KvCompactedException or KvFutureRevisionException)
        {
            notices.Warn(e.Message);
            await CloseLogAsync().ConfigureAwait(false);
            return;
        }
        if (log.HaveKeyspacesChanged)
        {
            await CloseLogAsync().ConfigureAwait(false);
            return;
        }
        await _monitor.FindFirstRecoveryPointAsync(log.Last, cancellationToken).ConfigureAwait(false);
        if (mayStartFullBackup && (_monitor.Base is not { } newest
            || time.GetUtcNow() - newest.Manifest.Started >= options.FullBackupInterval))
        {
            var cancellation = new CancellationTokenSource();
            _fullBackup = (TakeFullBackupAsync(log.Last.Started, cancellation.Token), cancellation);
        }
    }

    public async ValueTask DisposeAsync() => await CloseAsync().ConfigureAwait(false);

    private async Task<LogWriter> OpenAsync(CancellationToken cancellationToken)
    {
        _lock ??= await storage.LockAsync(LogFolder.Parent, cancellationToken).ConfigureAwait(false);
        var opened =
            await new BackupLogOpener(cluster, storage, userKey, options.FullBackup.Keyspaces, time, notices)
                .OpenAsync(_abandoned, cancellationToken).ConfigureAwait(false);
        await _monitor.AuditAsync(opened.Last, cancellationToken).ConfigureAwait(false);
        _abandoned = null;
        var schedule = new SegmentSchedule(
            storage.ChargesPerRequest ? SegmentSchedule.ObjectStoreHeartbeatInterval : default, time);
        return new LogWriter(cluster, opened, options.Retention, schedule, time, notices.Warn);
    }

    /// <summary>
    /// Closes the log and releases the lock on the backup location. The lock must be acquired again afterwards, because
    /// the lock file no longer exists if the location was moved.
    /// </summary>
    private async Task CloseAsync()
    {
        await CloseLogAsync().ConfigureAwait(false);
        (var held, _lock) = (_lock, null);
        if (held is not null) await held.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Closes the log and cancels any running full backup. A new log cannot build on a full backup that started before
    /// that log.
    /// </summary>
    private Task CloseLogAsync()
    {
        (_log, _monitor) = (null, new RestorabilityMonitor(storage, userKey, time));
        return StopFullBackupAsync();
    }

    private async Task StopFullBackupAsync()
    {
        if (_fullBackup is not var (task, cancellation)) return;
        _fullBackup = null;
        await cancellation.CancelAsync().ConfigureAwait(false);
        // The result of the full backup is ignored, because a later step or the next run resumes or repeats the backup.
        await ((Task)task).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.Dispose();
    }

    /// <returns>The new backup, or null after a failure that must not stop the log.</returns>
    private async Task<StoredBackup?> TakeFullBackupAsync(DateTimeOffset logStarted,
        CancellationToken cancellationToken)
    {
        var warningsOnly = notices with { Inform = static _ => { } };
        StoredBackup? backup = null;
        try
        {
            backup = await new FullBackupWriter(cluster, storage, userKey, options.FullBackup, time, warningsOnly)
                .CreateBaseAsync(logStarted, cancellationToken).ConfigureAwait(false);
            if (options.Retention is { } retention)
                await new Pruner(storage, new KvPruneOptions { KeepFor = retention }, time.GetUtcNow(), warningsOnly)
                {
                    UserKey = userKey,
                }.RunAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or KvBackupException or KvException { IsTransient: true })
        {
            notices.Warn($"{(backup is null ? "the full backup" : "pruning")} failed: {e.Message}; trying again later");
        }
        return backup;
    }
}
