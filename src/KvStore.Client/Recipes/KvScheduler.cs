using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Locks;

namespace KvStore.Client.Recipes;

/// <summary>Runs one-off and cron jobs on any number of workers. Needs cluster version 3. Thread-safe.</summary>
/// <remarks>
/// <para>
/// A worker holds a job's lock while it runs an occurrence, so a job never overlaps itself. Each occurrence is
/// completed at most once, and the writes of <see cref="KvJobRun.CompleteAsync(Func{Transactions.IKvTransactionContext,
/// Task}, CancellationToken)"/> commit with the completion. An attempt that fails, or whose worker dies, is retried
/// until <see cref="KvSchedule.MaxAttempts"/> is reached. Effects outside the store may therefore be repeated.
/// </para>
/// <para>
/// The workers' clocks decide when an occurrence is due. A wrong clock starts an occurrence early or late, or treats it
/// as missed, but it never repeats a completed occurrence.
/// </para>
/// </remarks>
/// <example>
/// <code>
/// var scheduler = new KvScheduler(client, "billing");
/// await scheduler.ScheduleAsync("invoices", KvSchedule.Cron("0 3 * * *"));
/// await using var run = await scheduler.TakeAsync();
/// await run.CompleteAsync();
/// </code>
/// </example>
public sealed class KvScheduler
{
    private const int PayloadBytesMax = 64 << 10;
    private static readonly KvScanOptions IndexScan = new() { PageSize = 16, Content = KvScanContent.KeysOnly };

    private readonly IKvClient _client;
    private readonly RecipeEnvironment _environment;
    private readonly TimeProvider _clock;
    private readonly JobTable _table;

    /// <summary>Creates a handle to a scheduler, whose keys and locks start with <c>scheduler/NAME/</c>.</summary>
    /// <param name="client">The client whose default keyspace holds the jobs.</param>
    /// <param name="name">The scheduler's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="clock">Provides the current date and time, or null for the client's time provider.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public KvScheduler(IKvClient client, string name, TimeProvider? clock = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        (_client, _environment) = (client, new RecipeEnvironment(client));
        Name = RecipeNames.Part(name, "scheduler name");
        (_clock, _table) = (clock ?? _environment.Time, new JobTable(Name));
    }

    /// <summary>The scheduler's name.</summary>
    public string Name { get; }

    /// <summary>
    /// Creates or replaces a job. If the job exists with the same times, its current occurrence is kept, so every
    /// instance of a service can define its cron jobs when it starts. A one-off job is deleted when it has run, and
    /// scheduling it again runs it again.
    /// </summary>
    /// <param name="job">The job's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="schedule">When the job runs.</param>
    /// <param name="payload">Data for the worker, at most 64 KiB.</param>
    /// <param name="cancellationToken">Cancels the call. The job may still be scheduled.</param>
    /// <returns>The time of the job's current occurrence.</returns>
    /// <exception cref="KvInvalidArgumentException">An argument is invalid, or the schedule never occurs.</exception>
    public Task<DateTimeOffset> ScheduleAsync(string job, KvSchedule schedule, KvBytes payload = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(schedule);
        RecipeNames.Part(job, "job name");
        schedule.Validate();
        if (payload.Length > PayloadBytesMax)
            throw new KvInvalidArgumentException(
                $"The payload has {payload.Length} bytes; the limit is {PayloadBytesMax}.");
        return _client.RunAsync(async transaction =>
        {
            var existing = await _table.ReadAsync(transaction, job, cancellationToken).ConfigureAwait(false);
            var defined = ScheduledJob.Define(existing, schedule, payload.ToArray(), _clock.GetUtcNow())
                ?? throw new KvInvalidArgumentException($"The cron expression '{schedule.Times.Cron}' never occurs.");
            _table.Write(transaction, job, existing, defined);
            return defined.Due;
        }, null, cancellationToken);
    }

    /// <summary>Deletes a job and its recorded failure. A running attempt can no longer complete.</summary>
    /// <returns>True if the job was scheduled.</returns>
    public Task<bool> DeleteAsync(string job, CancellationToken cancellationToken = default)
    {
        RecipeNames.Part(job, "job name");
        return _client.RunAsync(async transaction =>
        {
            var existing = await _table.ReadAsync(transaction, job, cancellationToken).ConfigureAwait(false);
            _table.Write(transaction, job, existing, null);
            transaction.Delete(_table.FailurePrefix + job);
            return existing is not null;
        }, null, cancellationToken);
    }

    /// <summary>Lists the last failed occurrence of each job that has one.</summary>
    public async IAsyncEnumerable<KvJobFailure> ListFailuresAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var entry in _client.ScanAsync(KvRange.Prefix(_table.FailurePrefix), null, cancellationToken)
            .ConfigureAwait(false))
            yield return JobTable.ParseFailure(entry);
    }

    /// <summary>Claims the oldest due occurrence that no worker holds, without waiting.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The claimed occurrence, or null if none is available.</returns>
    public async Task<KvJobRun?> TryTakeAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default) =>
        (await SearchAsync(options, cancellationToken).ConfigureAwait(false)).Run;

    /// <summary>Waits until an occurrence is due, and claims it.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="KvTimeoutException">Nothing became due within <see cref="KvLockOptions.Wait"/>.</exception>
    public async Task<KvJobRun> TakeAsync(KvLockOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new();
        var started = _environment.Time.GetTimestamp();
        using var changes = new ArrivalBell(_client, _table.IndexPrefix, _environment.Time, cancellationToken);
        while (true)
        {
            var (run, nextDue) = await SearchAsync(options, cancellationToken).ConfigureAwait(false);
            if (run is not null) return run;
            var left = options.Wait - _environment.Time.GetElapsedTime(started) ?? TimeSpan.MaxValue;
            if (left <= TimeSpan.Zero)
                throw new KvTimeoutException($"take a job from scheduler '{Name}': no job became due within "
                    + Internal.FailureTranslation.Seconds(options.Wait ?? default));
            // The lock of a dead worker expires without a change of the index, so the search is repeated once per TTL.
            TimeSpan[] limits = [left, options.TimeToLive, nextDue - _clock.GetUtcNow() ?? TimeSpan.MaxValue];
            if (limits.Min() is { Ticks: > 0 } wait) await changes.WaitAsync(wait).ConfigureAwait(false);
        }
    }

    private async Task<(KvJobRun? Run, DateTimeOffset? NextDue)> SearchAsync(KvLockOptions? options,
        CancellationToken cancellationToken)
    {
        await foreach (var entry in _client.ScanAsync(KvRange.Prefix(_table.IndexPrefix), IndexScan, cancellationToken)
            .ConfigureAwait(false))
        {
            var (time, job) = _table.ParseIndex(entry);
            if (time > _clock.GetUtcNow()) return (null, time);
            if (await _client.Locks.TryAcquireAsync(_table.KeyOf(job), options, cancellationToken)
                .ConfigureAwait(false) is not { } held) continue;
            if (await ClaimAsync(job, held, cancellationToken).ConfigureAwait(false) is { } run) return (run, null);
        }
        return (null, null);
    }

    /// <summary>Starts an attempt. If the job turns out not to be due, this releases the lock instead.</summary>
    private async Task<KvJobRun?> ClaimAsync(string job, KvLock held, CancellationToken cancellationToken)
    {
        ScheduledJob? claimed = null;
        try
        {
            claimed = await _client.RunAsync(async transaction =>
            {
                var before = await _table.ReadAsync(transaction, job, cancellationToken).ConfigureAwait(false);
                var now = _clock.GetUtcNow();
                if (before is null || before.NotBefore > now) return null;
                var pending = before.Attempts < before.MaxAttempts ? before
                    : _table.GiveUp(transaction, job, before, "The worker stopped without reporting a result.");
                pending = pending?.WithoutMissedRuns(now);
                var started = pending?.NotBefore <= now ? pending.Start(held.FencingToken, now) : null;
                _table.Write(transaction, job, before, started ?? pending);
                return started;
            }, new KvRunOptions { Fence = held.Fence }, cancellationToken).ConfigureAwait(false);
            return claimed is null ? null : new KvJobRun(_client, _table, _clock, job, claimed, held);
        }
        // A job whose time zone this worker lacks must not hold up the jobs behind it.
        catch (KvException e) when (e is KvFencedException or KvInvalidArgumentException)
        {
            Internal.Log.RecipeRetry(_environment.Log, held.Name, e.Message);
            return null;
        }
        finally
        {
            if (claimed is null) await held.DisposeAsync().ConfigureAwait(false);
        }
    }
}
