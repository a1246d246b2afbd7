using KvStore.Client.Internal;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Internal.Recipes.Jobs;
using KvStore.Client.Internal.Transport;
using KvStore.Client.Transactions;

namespace KvStore.Client.Recipes;

/// <summary>
/// One attempt at one occurrence of a scheduled job. The caller holds the job until the attempt is completed, failed,
/// disposed or <see cref="Lost"/>. Thread-safe.
/// </summary>
public sealed class KvJobRun : IAsyncDisposable, IJobAttempt
{
    private readonly IKvClient _client;
    private readonly JobTable _table;
    private readonly TimeProvider _clock;
    private readonly JobLock _held;

    /// <summary>The job after the start of this attempt.</summary>
    private readonly ScheduledJob _claimed;

    internal KvJobRun(IKvClient client, JobTable table, TimeProvider clock, string job, ScheduledJob claimed,
        JobLock held)
    {
        (_client, _table, _clock, _held, _claimed) = (client, table, clock, held, claimed);
        (Job, Payload, ScheduledFor, Attempt) = (job, claimed.Payload.ToArray(), claimed.Due, claimed.Attempts);
    }

    /// <summary>The job's name.</summary>
    public string Job { get; }

    /// <summary>The job's payload.</summary>
    public KvBytes Payload { get; }

    /// <summary>The time of the occurrence, in UTC. With <see cref="Job"/>, it is an idempotency key.</summary>
    public DateTimeOffset ScheduledFor { get; }

    /// <summary>The number of this attempt at the occurrence, starting at 1.</summary>
    public int Attempt { get; }

    /// <summary>The fence to pass in <see cref="KvWriteOptions.Fence"/> with the attempt's writes.</summary>
    public KvFence Fence => _held.ShareFence();

    /// <summary>A token that is cancelled before another worker can claim the job.</summary>
    public CancellationToken Lost => _held.Lost;

    string IJobAttempt.Name => Job;

    long IJobAttempt.Number => Attempt;

    int IJobAttempt.MaxAttempts => _claimed.MaxAttempts;

    KvBytes IJobAttempt.Key => _table.KeyOf(Job);

    JobLock IJobAttempt.Lock => _held;

    /// <inheritdoc cref="CompleteAsync(Func{IKvTransactionContext, Task}, CancellationToken)"/>
    public Task CompleteAsync(CancellationToken cancellationToken = default) =>
        _held.Track(FinishAsync(cancellationToken));

    /// <summary>Completes the occurrence and schedules the next one.</summary>
    /// <param name="effects">Reads and writes any keys in the transaction that completes the occurrence, so the writes
    /// take effect exactly once. It runs again after a conflict.</param>
    /// <param name="cancellationToken">Cancels the call. The transaction may still take effect.</param>
    /// <exception cref="KvFencedException">The caller no longer holds the job. Nothing was changed.</exception>
    /// <exception cref="KvNotFoundException">The job was deleted or rescheduled, or an earlier call with an unknown
    /// outcome has already finished the run. This call changed nothing.</exception>
    public Task CompleteAsync(Func<IKvTransactionContext, Task> effects, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(effects);
        return _held.Track(EndAsync(_table.Completion, effects, cancellationToken));
    }

    /// <summary>
    /// Reports that the attempt failed. The occurrence is retried after the schedule's delay. After the last attempt it
    /// is recorded for <see cref="KvScheduler.ListFailuresAsync"/>, and the job continues with its next occurrence.
    /// </summary>
    /// <param name="reason">The cause, of which the first 4,000 characters are kept.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvFencedException">The caller no longer holds the job. Nothing was changed.</exception>
    /// <exception cref="KvNotFoundException">The job was deleted or rescheduled, or an earlier call with an unknown
    /// outcome has already finished the run. This call changed nothing.</exception>
    public Task FailAsync(string reason, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(reason);
        return _held.Track(
            EndAsync(run => _table.Failure(run, reason, _clock.GetUtcNow()), effects: null, cancellationToken));
    }

    /// <summary>
    /// Releases the job. An unfinished attempt is retried when the retry delay has passed since the attempt started.
    /// </summary>
    public ValueTask DisposeAsync() => new(_held.ReleaseAsync(JobReleaseReason.Returned));

    async Task IJobAttempt.PutBackAsync()
    {
        try
        {
            await EndAsync(_table.PutBack, effects: null, CancellationToken.None).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            Log.AttemptLost(new RecipeEnvironment(_client).Log, _table.KeyOf(Job), e.Message);
            await DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Tries to complete the job without reading it first.</summary>
    private async Task FinishAsync(CancellationToken cancellationToken)
    {
        _held.ThrowIfReleased();
        var ending = _table.Completion(_table.AssumeRun(Job, _claimed));
        var result = await _client.Transaction()
            .When(ending.Condition).Then(ending.Writes.ToOperations())
            .CommitAsync(new KvWriteOptions { Fence = _held.CommitFence, Priority = SendPriority.Commit },
                cancellationToken).ConfigureAwait(false);
        await (result.Succeeded ? _held.ReleaseAsync(ending.Release)
            : EndAsync(_table.Completion, effects: null, cancellationToken)).ConfigureAwait(false);
    }

    private async Task EndAsync(Func<HeldRun, JobEnding> decide, Func<IKvTransactionContext, Task>? effects,
        CancellationToken cancellationToken)
    {
        _held.ThrowIfReleased();
        var fence = _held.CommitFence;
        var end = await RunAsync(fence).ConfigureAwait(false);
        // The job has changed since this attempt started. Repeat the commit with the lock's fencing token, because only
        // the fence check shows whether another worker has taken the job.
        if (end is null && fence is null) end = await RunAsync(_held.ShareFence()).ConfigureAwait(false);
        await _held.ReleaseAsync(end ?? JobReleaseReason.Kept).ConfigureAwait(false);
        if (end is null)
            throw new KvNotFoundException($"end the run of job '{Job}': the job was deleted or scheduled again, or an "
                + "earlier call with an unknown outcome has ended this run");

        // If the job has changed, the transaction's body returns null instead of throwing. The commit then still checks
        // the fence, so a caller that has lost the lock gets KvFencedException rather than KvNotFoundException.
        Task<JobReleaseReason?> RunAsync(KvFence? commitFence) =>
            _client.RunAsync<JobReleaseReason?>(async transaction =>
        {
            var stored = await transaction.GetAsync(_table.KeyOf(Job), cancellationToken).ConfigureAwait(false);
            if (JobTable.FindRun(Job, stored, _held.Token) is not { } run) return null;
            if (effects is not null) await effects(transaction).ConfigureAwait(false);
            var ending = decide(run);
            ending.Writes.ApplyTo(transaction);
            return ending.Release;
        }, new KvRunOptions { Fence = commitFence }, cancellationToken);
    }
}
