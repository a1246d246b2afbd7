using System.Runtime.CompilerServices;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Internal.Recipes.Jobs;
using KvStore.Client.Locks;

namespace KvStore.Client.Recipes;

/// <summary>Runs one-off and cron jobs on any number of workers. Thread-safe.</summary>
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
    private readonly IKvClient _client;
    private readonly TimeProvider _clock;
    private readonly JobTable _table;
    private readonly SchedulerSource _source;

    /// <summary>Creates a handle to a scheduler, whose keys and locks start with <c>scheduler/NAME/</c>.</summary>
    /// <param name="client">The client whose default keyspace holds the jobs.</param>
    /// <param name="name">The scheduler's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="clock">Provides the current date and time, or null for the client's time provider.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public KvScheduler(IKvClient client, string name, TimeProvider? clock = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        (_client, Name) = (client, RecipeNames.Part(name, "scheduler name"));
        (_clock, _table) = (clock ?? new RecipeEnvironment(client).Time, new JobTable(Name));
        _source = new SchedulerSource(client, _table, _clock);
    }

    /// <summary>The scheduler's name.</summary>
    public string Name { get; }

    /// <summary>
    /// Creates or replaces a job. If the job exists with the same times, its current occurrence is kept, so every
    /// instance of a service can define its cron jobs when it starts. If the times change, the occurrences that are
    /// already due still run, unless a one-off job is moved. A paused job stays paused. A one-off job is deleted when
    /// it has run, and scheduling it again runs it again. If this process cannot compute the replaced schedule (see
    /// <see cref="KvScheduledJob.ScheduleError"/>), only the oldest of its due occurrences still runs.
    /// </summary>
    /// <param name="job">The job's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="schedule">When the job runs.</param>
    /// <param name="payload">Data for the worker, at most 64 KiB.</param>
    /// <param name="cancellationToken">Cancels the call. The job may still be scheduled.</param>
    /// <returns>The time of the job's current occurrence.</returns>
    /// <exception cref="KvInvalidArgumentException">An argument is invalid, the schedule never occurs, or the job gets
    /// a new cron expression whose meaning differs between dialects.</exception>
    public Task<DateTimeOffset> ScheduleAsync(string job, KvSchedule schedule, KvBytes payload = default,
        CancellationToken cancellationToken = default) =>
        DefineJobAsync(job, schedule, payload, nameof(KvSchedule.DayMatch), cancellationToken);

    /// <summary>Schedules a job for a caller whose API has its own name for the option of the day fields.</summary>
    internal Task<DateTimeOffset> DefineJobAsync(string job, KvSchedule schedule, KvBytes payload, string dayOption,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(schedule);
        RecipeNames.Part(job, "job name");
        schedule.Validate(payload);
        return DefineAsync();

        async Task<DateTimeOffset> DefineAsync()
        {
            var (_, defined) = await _table.ChangeAsync(_client, job, Define, cancellationToken).ConfigureAwait(false);
            if (schedule.FindWarning(job, dayOption, _clock.GetUtcNow()) is { } warning)
                Log.AmbiguousSchedule(new RecipeEnvironment(_client).Log, warning);
            return defined!.Due;
        }

        ScheduledJob Define(ScheduledJob? existing, JobWrites _)
        {
            // A service defines its jobs at every start, which must keep working for a job that is already stored.
            if (existing?.Times.Cron != schedule.Times.Cron && schedule.FindAmbiguity(job, dayOption) is { } ambiguity)
                throw new KvInvalidArgumentException($"{ambiguity} See the upgrade steps of 0.10.0.");
            return ScheduledJob.Define(existing, schedule, payload.ToArray(), _clock.GetUtcNow())
                ?? throw new KvInvalidArgumentException($"The cron expression '{schedule.Times.Cron}' never occurs.");
        }
    }

    /// <summary>Deletes a job and its recorded failure. A running attempt can no longer complete.</summary>
    /// <returns>True if the job was scheduled.</returns>
    public Task<bool> DeleteAsync(string job, CancellationToken cancellationToken = default) =>
        ChangeAsync(job, (_, writes) =>
        {
            writes.Delete(_table.FailurePrefix + job);
            return null;
        }, cancellationToken);

    /// <summary>Keeps workers from starting a job. A running attempt continues.</summary>
    /// <returns>False if the job does not exist.</returns>
    public Task<bool> PauseAsync(string job, CancellationToken cancellationToken = default) => ChangeAsync(
        job, (state, _) => state is null ? null : state with { Paused = true, Triggered = false }, cancellationToken);

    /// <summary>
    /// Ends the pause of a job. <see cref="KvSchedule.MissedRuns"/> decides about the occurrences during the pause.
    /// </summary>
    /// <returns>False if the job does not exist.</returns>
    public Task<bool> ResumeAsync(string job, CancellationToken cancellationToken = default) =>
        ChangeAsync(job, (state, _) => state is null ? null : state with { Paused = false }, cancellationToken);

    /// <summary>
    /// Makes a job due now, even if it is paused. A cron job gets an additional occurrence, unless one is already due
    /// or running. A one-off job runs now instead of later.
    /// </summary>
    /// <returns>False if the job does not exist.</returns>
    public Task<bool> RunNowAsync(string job, CancellationToken cancellationToken = default) =>
        ChangeAsync(job, (state, _) => state?.Trigger(_clock.GetUtcNow()), cancellationToken);

    /// <summary>Lists the jobs with their last and next run, in the order of their names.</summary>
    public IAsyncEnumerable<KvScheduledJob> ListAsync(CancellationToken cancellationToken = default) =>
        ListFromAsync(first: "", limit: 0, cancellationToken);

    /// <summary>Lists the last failed occurrence of each job that has one.</summary>
    public IAsyncEnumerable<KvJobFailure> ListFailuresAsync(CancellationToken cancellationToken = default) =>
        _table.ListFailuresAsync(_client, first: "", limit: 0, cancellationToken);

    /// <summary>Claims one of the oldest due occurrences that no worker holds, without waiting.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The claimed occurrence, or null if none is available.</returns>
    /// <exception cref="KvTimeoutException">The job's lock kept expiring before the job could be returned.</exception>
    public Task<KvJobRun?> TryTakeAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default) =>
        JobDispatcher<KvJobRun>.TakeAsync(_source, options, TimeSpan.Zero, cancellationToken);

    /// <summary>Waits until an occurrence is due, and claims it.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait. An occurrence that is being claimed at that moment is first
    /// returned to the scheduler, and the claim does not count as an attempt.</param>
    /// <exception cref="KvTimeoutException">Nothing became due within <see cref="KvLockOptions.Wait"/>.</exception>
    public async Task<KvJobRun> TakeAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default) =>
        await JobDispatcher<KvJobRun>.TakeAsync(_source, options, options?.Wait, cancellationToken)
            .ConfigureAwait(false)
            ?? throw new KvTimeoutException($"take a job from scheduler '{Name}': no job became due within "
                + FailureTranslation.Seconds(options?.Wait ?? default));

    /// <summary>Lists the jobs from a name on. A limit of 0 means no limit.</summary>
    internal async IAsyncEnumerable<KvScheduledJob> ListFromAsync(string first, int limit,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var range = new KvRange(_table.KeyOf(first), KvRange.Prefix(_table.JobPrefix).End);
        await foreach (var entry in _client.ScanAsync(range, new() { Limit = limit }, cancellationToken)
            .ConfigureAwait(false))
        {
            var (job, state) = (entry.KeyText[_table.JobPrefix.Length..], JobTable.ParseJob(entry));
            var failure = state.Finished == default ? null
                : await _client.GetAsync(_table.FailurePrefix + job, null, cancellationToken).ConfigureAwait(false);
            yield return new KvScheduledJob(job, state, failure is { } found ? JobTable.ParseFailure(found) : null);
        }
    }

    private async Task<bool> ChangeAsync(string job, Func<ScheduledJob?, JobWrites, ScheduledJob?> change,
        CancellationToken cancellationToken) =>
        (await _table.ChangeAsync(_client, job, change, cancellationToken).ConfigureAwait(false)).Before is not null;
}
