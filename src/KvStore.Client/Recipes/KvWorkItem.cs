using KvStore.Client.Internal;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Internal.Recipes.Jobs;
using KvStore.Client.Internal.Transport;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Recipes;

/// <summary>
/// A job that the caller holds until it is completed, failed, disposed or <see cref="Lost"/>. Pass <see cref="Fence"/>
/// with the job's writes, so that they are rejected once another worker has the job. Thread-safe.
/// </summary>
public sealed class KvWorkItem : IAsyncDisposable, IJobAttempt
{
    internal const string NoResult = "The worker stopped without reporting a result.";

    private readonly QueueTable _table;
    private readonly JobLock _held;

    /// <summary>The job's key as it was before the write that started this attempt.</summary>
    private readonly KvEntry _before;

    internal KvWorkItem(QueueTable table, string id, KvEntry before, JobLock held, long attempt) =>
        (_table, _before, _held, Id, Payload, Attempt) = (table, before, held, id, before.Value, attempt);

    /// <summary>The id that the caller has chosen, or otherwise 20 digits that sort in order of arrival.</summary>
    public string Id { get; }

    /// <summary>The payload that was enqueued.</summary>
    public KvBytes Payload { get; }

    /// <summary>
    /// The delivery count, starting at 1. A high count means that workers keep crashing on the job or abandoning it.
    /// </summary>
    public long Attempt { get; }

    /// <summary>The fence to pass in <see cref="KvWriteOptions.Fence"/> with the job's writes.</summary>
    public KvFence Fence => _held.ShareFence();

    /// <summary>
    /// A token that is cancelled before another worker can take the job. See <see cref="KvLock.Lost"/>.
    /// </summary>
    public CancellationToken Lost => _held.Lost;

    /// <summary>How long the caller is guaranteed to hold the job without another renewal.</summary>
    public TimeSpan SafeFor => _held.SafeFor;

    internal KvBytes Key => _before.Key;

    internal KvLeaseId Lease => _held.Lease;

    string IJobAttempt.Name => Id;

    long IJobAttempt.Number => Attempt;

    int IJobAttempt.MaxAttempts => _table.Options.MaxAttempts;

    KvBytes IJobAttempt.Key => Key;

    JobLock IJobAttempt.Lock => _held;

    /// <summary>
    /// Removes the job from the queue. To apply effects exactly once with the removal, use
    /// <see cref="CompleteAsync(IEnumerable{KvOperation}, CancellationToken)"/>.
    /// </summary>
    /// <exception cref="KvFencedException">The caller has lost the job, so another worker repeats the work. Nothing was
    /// changed.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. The job is either completed or
    /// will be delivered again.</exception>
    public Task CompleteAsync(CancellationToken cancellationToken = default) =>
        _held.Track(RemoveAsync(cancellationToken));

    /// <summary>
    /// Removes the job from the queue and applies its effects in one transaction. The effects happen exactly once,
    /// however often the job was delivered.
    /// </summary>
    /// <param name="effects">Operations on any keys of the queue's keyspace.</param>
    /// <param name="cancellationToken">Cancels the call. The transaction may still take effect.</param>
    /// <returns>
    /// The results of <paramref name="effects"/> in order, followed by the results of deleting the job.
    /// </returns>
    /// <exception cref="KvFencedException">The caller has lost the job or already completed it. Nothing was
    /// changed.</exception>
    /// <exception cref="KvNotFoundException">The job was deleted from the queue. Nothing was changed.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. Either the transaction took
    /// effect, or the job will be delivered again.</exception>
    public Task<KvTransactionResult> CompleteAsync(IEnumerable<KvOperation> effects,
        CancellationToken cancellationToken = default) => _held.Track(RemoveAsync(effects, cancellationToken));

    /// <summary>
    /// Removes the job from the queue in a transaction that can read and write any keys, so the writes take effect
    /// exactly once.
    /// </summary>
    /// <param name="effects">The transaction's body, which runs again after a conflict. If it throws, nothing is
    /// changed, and the caller still holds the job.</param>
    /// <param name="cancellationToken">Cancels the call. The transaction may still take effect.</param>
    /// <exception cref="KvFencedException">The caller has lost the job or already completed it. Nothing was
    /// changed.</exception>
    /// <exception cref="KvNotFoundException">The job was deleted from the queue. Nothing was changed.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. Either the transaction took
    /// effect, or the job will be delivered again.</exception>
    public Task CompleteAsync(Func<IKvTransactionContext, Task> effects,
        CancellationToken cancellationToken = default) => _held.Track(RemoveAsync(effects, cancellationToken));

    /// <summary>
    /// Reports that the attempt failed. The job is delivered again after the queue's retry delay. After the last
    /// attempt it becomes a dead letter, which <see cref="KvWorkQueue.ListDeadLettersAsync"/> returns.
    /// </summary>
    /// <param name="reason">The cause, of which a dead letter keeps the first 4,000 characters.</param>
    /// <param name="cancellationToken">Cancels the call. The failure may still be recorded.</param>
    /// <exception cref="KvFencedException">The caller no longer holds the job. Nothing was changed.</exception>
    /// <exception cref="KvNotFoundException">The job was deleted from the queue. Nothing was changed.</exception>
    /// <exception cref="KvQuotaExceededException">The keyspace has no room for the dead letter. The job becomes one
    /// when there is room, and is not delivered again.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task FailAsync(string reason, CancellationToken cancellationToken = default) =>
        _held.Track(RecordFailureAsync(reason, cancellationToken));

    /// <summary>
    /// Returns the job to the queue unless it was completed or failed. If this is the first attempt and more are
    /// allowed, another worker can take the job immediately. Otherwise the attempt counts as failed, as with
    /// <see cref="FailAsync"/>, so a job that always throws does not keep the workers busy.
    /// </summary>
    public ValueTask DisposeAsync() => _held.IsReleased ? default
        : new(Attempt == 1 && _table.Options.MaxAttempts > 1 ? ReturnAsync() : TryGiveUpAsync(Attempt, NoResult));

    /// <summary>Records a failure if the cluster accepts it, and releases the job in any case.</summary>
    /// <returns>Whether the failure was recorded.</returns>
    internal Task<bool> TryGiveUpAsync(long attempts, string reason) =>
        EndOrReleaseAsync(_table.Failure(Id, Key, Payload, attempts, reason), Log.RetryDelayNotStored);

    Task IJobAttempt.PutBackAsync() => _held.IsUncounted ? ReturnAsync()
        : EndOrReleaseAsync(_table.PutBack(Id, Key, Payload, Attempt), Log.AttemptLost);

    /// <summary>Releases the job without a retry delay.</summary>
    private Task ReturnAsync() => _held.ReleaseAsync(JobReleaseReason.Returned);

    private async Task RemoveAsync(CancellationToken cancellationToken)
    {
        var ending = _table.Completion(Id, Key);
        // A job that was deleted from the queue needs no completion.
        if (!await TryEndAsync(ending, cancellationToken).ConfigureAwait(false))
            await _held.ReleaseAsync(ending.Release).ConfigureAwait(false);
    }

    private async Task<KvTransactionResult> RemoveAsync(IEnumerable<KvOperation> effects,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(effects);
        return await TryCommitAsync(_table.Completion(Id, Key), effects, cancellationToken).ConfigureAwait(false)
            ?? throw Deleted("complete");
    }

    private async Task RemoveAsync(Func<IKvTransactionContext, Task> effects, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _held.ThrowIfReleased();
        var (ending, fence) = (_table.Completion(Id, Key), _held.CommitFence);
        if (!await RunAsync(fence).ConfigureAwait(false)
            && (fence is not null || !await RunAsync(_held.ShareFence()).ConfigureAwait(false)))
            throw Deleted("complete");
        await _held.ReleaseAsync(ending.Release).ConfigureAwait(false);

        Task<bool> RunAsync(KvFence? commitFence) => _table.Client.RunAsync(async transaction =>
        {
            if (await transaction.GetAsync(_before.Key, cancellationToken).ConfigureAwait(false) is not { } job
                || (commitFence is null
                    && (job.CreateRevision, job.Version) != (_before.CreateRevision, _before.Version + 1)))
                return false;
            _table.FreeId(transaction, Id, Key);
            await effects(transaction).ConfigureAwait(false);
            transaction.Delete(Key);
            return true;
        }, new KvRunOptions { Fence = commitFence }, cancellationToken);
    }

    private async Task RecordFailureAsync(string reason, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(reason);
        if (!await TryEndAsync(_table.Failure(Id, Key, Payload, Attempt, reason), cancellationToken)
            .ConfigureAwait(false))
            throw Deleted("fail");
    }

    /// <summary>Records the end of the attempt if possible, and releases the job in any case.</summary>
    private async Task<bool> EndOrReleaseAsync(JobEnding ending, Action<ILogger, string, string> logFailure)
    {
        // The cluster may still accept the fence of a lost lock, which saves the attempt of a job that is put back.
        var isWorthTrying = SafeFor > TimeSpan.Zero || ending.Release == JobReleaseReason.Returned;
        try
        {
            return !_held.IsReleased && isWorthTrying && !_table.Environment.IsClosed
                && await TryEndAsync(ending, CancellationToken.None).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            logFailure(_table.Environment.Log, _before.KeyText, e.Message);
            return false;
        }
        finally
        {
            await _held.ReleaseAsync(ending.Release).ConfigureAwait(false);
        }
    }

    /// <summary>Commits an ending without effects, or else applies its fallback.</summary>
    /// <returns>False if the job's key no longer exists.</returns>
    private async Task<bool> TryEndAsync(JobEnding ending, CancellationToken cancellationToken)
    {
        try
        {
            return await TryCommitAsync(ending, [], cancellationToken).ConfigureAwait(false) is not null
                || (ending.Substitute?.Invoke(_held.Token) is { } substitute
                    && await TryCommitAsync(substitute, [], cancellationToken).ConfigureAwait(false) is not null);
        }
        catch (KvQuotaExceededException e) when (ending.DelayAtQuota is { } delay)
        {
            if (ending.Release == JobReleaseReason.Returned)
                Log.AttemptLost(_table.Environment.Log, _before.KeyText, e.Message);
            await RetryDelayLock.QueueAsync(ClientConnection.Of(_table.Client), Fence, delay, cancellationToken)
                .ConfigureAwait(false);
            await _held.ReleaseAsync(ending.Release).ConfigureAwait(false);
            return true;
        }
    }

    /// <summary>Commits the ending together with the effects, and then releases the lock.</summary>
    /// <returns>Null if the key is gone or the target exists. The caller then still holds the lock.</returns>
    private async Task<KvTransactionResult?> TryCommitAsync(JobEnding ending, IEnumerable<KvOperation> effects,
        CancellationToken cancellationToken)
    {
        _held.ThrowIfReleased();
        List<KvOperation> operations = [.. effects, .. ending.Writes.ToOperations()];
        var fence = _held.CommitFence;
        // First try to commit without a fence, on condition that the job's key is unchanged. If the key has changed,
        // commit again with the lock's fencing token, because only the fence check shows whether another worker has
        // taken the job.
        var result = (fence is not null ? null : await CommitAsync(null,
                KvCompare.CreateRevision(_before.Key).EqualTo(_before.CreateRevision),
                KvCompare.Version(_before.Key).EqualTo(_before.Version + 1)).ConfigureAwait(false))
            ?? await CommitAsync(_held.ShareFence(), ending.Condition).ConfigureAwait(false);
        if (result is not null) await _held.ReleaseAsync(ending.Release).ConfigureAwait(false);
        return result;

        async Task<KvTransactionResult?> CommitAsync(KvFence? commitFence, params KvCompare[] conditions) =>
            await _table.Client.Transaction().When([.. conditions, .. ending.TargetConditions]).Then(operations)
                .CommitAsync(new() { Fence = commitFence, Priority = SendPriority.Commit }, cancellationToken)
                .ConfigureAwait(false)
                is { Succeeded: true } done ? done : null;
    }

    private KvNotFoundException Deleted(string verb) => new($"{verb} job {Id}: the job was deleted from the queue");
}
