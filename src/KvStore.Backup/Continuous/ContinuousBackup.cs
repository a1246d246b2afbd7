using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Full;
using KvStore.Backup.Storage;
using KvStore.Client;

namespace KvStore.Backup.Continuous;

/// <summary>
/// Keeps a backup going: a segment in each step, and beside that a full backup when the log has none or an old one.
/// What may pass by itself (a cluster that does not answer, a full disk) is told and tried again.
/// </summary>
/// <param name="cluster">What is saved.</param>
/// <param name="storage">Where to.</param>
/// <param name="options">How.</param>
/// <param name="time">The clock.</param>
/// <param name="tell">Takes lines about progress and trouble, from any thread.</param>
internal sealed class ContinuousBackup(IBackupCluster cluster, IBackupStorage storage,
    ContinuousBackupSettings options, TimeProvider time,
    Action<string> tell) : IAsyncDisposable
{
    /// <summary>Between steps while the first moment is waited for.</summary>
    private static readonly TimeSpan Soon = TimeSpan.FromSeconds(0.5);

    private readonly CancellationTokenSource _ending = new();
    private LogWriter? _log;
    private Task<DateTimeOffset?>? _taking;
    /// <summary>When the newest full backup of this log was begun; null: it has none.</summary>
    private DateTimeOffset? _taken;

    /// <summary>The first moment from which on all is covered up to the last step; null: there is none yet.</summary>
    public long? CoveredFrom { get; private set; }

    /// <summary>Until it is cancelled. What fails at its start ends it, since that is most often a mistake.</summary>
    /// <param name="covered">Called with <see cref="CoveredFrom"/> when there is one, and again after a gap.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task RunAsync(Action<long> covered, CancellationToken cancellationToken)
    {
        await using var claim = await storage.ClaimAsync(LogFolder.Parent, cancellationToken).ConfigureAwait(false);
        for (var isFirst = true; ; isFirst = false)
        {
            var (began, before) = (time.GetTimestamp(), CoveredFrom);
            try
            {
                await StepAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (!isFirst && e is IOException or KvException { IsTransient: true })
            {
                tell($"{e.Message}; trying again");
            }
            if (before is null && CoveredFrom is { } from) covered(from);
            var isNear = CoveredFrom is null && _log is { HasFullBackup: true } && Soon < options.Every;
            var pause = (isNear ? Soon : options.Every) - time.GetElapsedTime(began);
            cancellationToken.ThrowIfCancellationRequested();
            if (pause <= TimeSpan.Zero || _log is { IsBehind: true }) continue;
            var due = Task.Delay(pause, time, cancellationToken);
            await Task.WhenAny(due, _taking as Task ?? due).ConfigureAwait(false);
        }
    }

    /// <summary>May be called again after a failure.</summary>
    public async Task StepAsync(CancellationToken cancellationToken)
    {
        // The next one waits for the next step, so that one that fails at once is not tried without a pause.
        var mayTake = _taking is null;
        if (_taking is { IsCompleted: true }) (_taken, _taking) = (await _taking.ConfigureAwait(false) ?? _taken, null);
        var log = _log ??= await OpenAsync(cancellationToken).ConfigureAwait(false);
        log.HasFullBackup = _taken >= log.Last.Started;
        try
        {
            await log.SaveAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (e is KvCompactedException or KvFutureRevisionException)
        {
            tell(e.Message);
            (_log, CoveredFrom) = (null, null);
            return;
        }
        if (log.HasFullBackup && CoveredFrom is null)
            CoveredFrom = RecoveryWindow.Longest(await SpansAsync(log, cancellationToken).ConfigureAwait(false))
                .FirstOrDefault()?.From;
        if (mayTake && (!log.HasFullBackup || time.GetUtcNow() - _taken >= options.FullEvery))
            _taking = TakeFullAsync(log.Last.Started, _ending.Token);
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        // However it ends, the next run goes on with it.
        if (_taking is Task taking) await taking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

    private async Task<LogWriter> OpenAsync(CancellationToken cancellationToken)
    {
        var start =
            await OpenedLog.InAsync(storage, cluster, options, time, tell, cancellationToken).ConfigureAwait(false);
        var log = new LogWriter(cluster, start, options.KeepFor, time, tell);
        _taken = (await SpansAsync(log, cancellationToken).ConfigureAwait(false)).LastOrDefault()?.Full.Started;
        return log;
    }

    /// <summary>Those that reach to the log's end.</summary>
    private async Task<List<RecoveryWindow>> SpansAsync(LogWriter log, CancellationToken cancellationToken) =>
        (await RecoveryWindow.InAsync(storage, cancellationToken).ConfigureAwait(false))
            .FindAll(span => span.Last.Log == log.Last.Log && span.Last.Number == log.Last.Number);

    /// <returns>When it was begun; null: it has failed in a way that must not stop the log.</returns>
    private async Task<DateTimeOffset?> TakeFullAsync(DateTimeOffset notBefore, CancellationToken cancellationToken)
    {
        DateTimeOffset? taken = null;
        try
        {
            var map = await cluster.MapAsync(cancellationToken).ConfigureAwait(false);
            await using (var start = await PendingBackup.InAsync(storage, map, options.Keyspaces, options.Key,
                time.GetUtcNow(), notBefore, cancellationToken).ConfigureAwait(false))
            {
                await new FullBackupWriter(cluster, start.Folder, start.Manifest, start.Key, time)
                    .RunAsync(options.BytesPerSecondMax, tell, cancellationToken).ConfigureAwait(false);
                taken = start.Manifest.Started;
            }
            if (options.KeepFor is { } age)
                await new Pruner(storage, time.GetUtcNow(), static _ => { }).RunAsync(1, age, cancellationToken)
                    .ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or KvBackupException or KvException { IsTransient: true })
        {
            tell($"{(taken is null ? "full backup" : "prune")}: {e.Message}; trying again later");
        }
        return taken;
    }
}
