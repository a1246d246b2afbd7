using System.Diagnostics;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// One transaction attempt's place in the <see cref="TurnQueue"/> of a contended key. The queue uses it to tell the
/// attempt when to run, and the attempt uses it to hand over its reads and writes for the commit.
/// </summary>
/// <param name="run">The settings of the <c>RunAsync</c> call that makes the attempt.</param>
/// <param name="attempt">The attempt's number.</param>
/// <param name="key">The key for which the attempt queues.</param>
/// <param name="need">The attempt's requirement for the commit that it joins.</param>
internal sealed class Turn(RunSettings run, int attempt, KvBytes key, CommitRequirement need)
{
    // Continuations run asynchronously, because the application's code may block and must never run on the queue's
    // stack.
    private readonly TaskCompletionSource<SharedCommit?> _started =
        new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<(TurnOutcome, Turn?)> _decided =
        new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<FinishedAttempt> _finished = new();

    public RunSettings Run => run;

    public KvBytes Key => key;

    public int Attempt => attempt;

    public bool Reserves => IsRetry && CommitCalls.Reserves(attempt);

    public bool IsLastAttempt => attempt == run.Options.MaxAttempts;

    /// <summary>
    /// The attempt's requirement for its commit. The last permitted attempt commits alone, so that no other transaction
    /// can make it fail.
    /// </summary>
    public CommitRequirement Need => run.Options.ShareCommit && !IsLastAttempt ? need : CommitRequirement.OwnCommit;

    /// <summary>The keys that the previous attempt has used, if this one is a retry.</summary>
    public IEnumerable<KvRange> Footprint { get; private init; } = [];

    /// <summary>
    /// Whether the attempt is a retry whose body starts only when its turn comes, and so has read nothing in advance.
    /// </summary>
    public bool IsRetry { get; private init; }

    /// <summary>The caller's trace context.</summary>
    public Activity? Trace { get; private init; } = Activity.Current;

    public Task<FinishedAttempt> Finished => _finished.Task;

    /// <summary>
    /// Completes with the outcome of the attempt. After a conflict, the result usually also contains the queue entry
    /// for the next attempt.
    /// </summary>
    public Task<(TurnOutcome Outcome, Turn? Next)> Decided => _decided.Task;

    /// <summary>
    /// Waits until the queue lets the attempt run. If the wait times out or is cancelled, the attempt leaves the queue.
    /// </summary>
    /// <param name="time">The queue's clock.</param>
    /// <param name="cancellationToken">Cancels the wait, as the token of the whole call does.</param>
    /// <returns>The batched commit whose writes the attempt may read, or null if the queue removed the attempt before
    /// it could run.</returns>
    /// <exception cref="KvTimeoutException">The turn has not come within the call's timeout.</exception>
    public async ValueTask<SharedCommit?> WaitAsync(TimeProvider time, CancellationToken cancellationToken = default)
    {
        var dispatcher = run.Keyspace.Client.Dispatcher;
        var refusalBefore = dispatcher.LastLackOfSpace;
        Task waiting = _started.Task.WaitAsync(run.Timeout, time, run.Cancellation);
        await waiting.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_started.TrySetResult(null)) return await _started.Task.ConfigureAwait(false);
        Decide(TurnOutcome.Dismissed);
        run.Cancellation.ThrowIfCancellationRequested();
        cancellationToken.ThrowIfCancellationRequested();
        var refusal = ReferenceEquals(dispatcher.LastLackOfSpace, refusalBefore) ? null : dispatcher.LastLackOfSpace;
        throw new KvTimeoutException(
            $"The transaction waited {run.Timeout.TotalMilliseconds:0} ms for its turn on a contended key, and nothing "
            + "was applied. " + (refusal is null ? "Shorten the transactions on that key, or raise the timeout."
                : $"A write was refused during the wait: {refusal.Message}"))
        {
            Reason = refusal?.Reason ?? KvErrorReason.None,
        };
    }

    /// <returns>False if the attempt has stopped waiting.</returns>
    public bool TryStart(SharedCommit commit) => _started.TrySetResult(commit);

    /// <summary>Hands a closed attempt to the queue, which may continue on this thread.</summary>
    public void Finish(ClientTransactionAttempt closed, WriteBuffer? writes) =>
        _finished.SetResult(new FinishedAttempt(this, closed, writes));

    public void Decide(TurnOutcome outcome, Turn? next = null)
    {
        _started.TrySetResult(null);
        _decided.TrySetResult((outcome, next));
    }

    public void Fail(Exception error)
    {
        _started.TrySetResult(null);
        // Reading the exception marks it as observed, in case the caller has been cancelled.
        if (_decided.TrySetException(error)) _ = _decided.Task.Exception;
    }

    public Turn ForNextAttempt(CommitRequirement nextNeed, IEnumerable<KvRange> used) =>
        new(run, attempt + 1, key, nextNeed) { IsRetry = true, Trace = Trace, Footprint = used };
}
