using System.Diagnostics;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>The place of one attempt in a <see cref="TurnQueue"/>. The queue and the attempt meet here.</summary>
/// <param name="run">The call that the attempt belongs to.</param>
/// <param name="attempt">The attempt's number.</param>
/// <param name="key">The key for which the attempt queues.</param>
/// <param name="need">What the attempt requires of its commit.</param>
/// <param name="footprint">Other keys that the attempt is known to use. They do not change.</param>
internal sealed class Turn(RunSettings run, int attempt, KvBytes key, TurnNeed need, IEnumerable<KvRange> footprint)
{
    // The application's code must never run on the queue's stack, because it may block.
    private readonly TaskCompletionSource<SharedCommit?> _started =
        new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<(TurnOutcome, Turn?)> _decided =
        new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<FinishedAttempt> _finished = new();

    public RunSettings Run => run;

    public KvBytes Key => key;

    public int Conflicts => attempt - 1;

    public bool IsLastAttempt => attempt == run.Options.MaxAttempts;

    /// <summary>The last attempt commits alone, so that no other transaction can make it fail.</summary>
    public TurnNeed Need => run.Options.ShareCommit && !IsLastAttempt ? need : TurnNeed.OwnCommit;

    public IEnumerable<KvRange> Footprint => footprint.Append(KvRange.Single(key));

    /// <summary>Whether the body starts only with the turn, so that it has read nothing in advance.</summary>
    public bool IsRetry { get; private init; }

    /// <summary>The caller's trace context.</summary>
    public Activity? Trace { get; private init; } = Activity.Current;

    /// <summary>The commit that the attempt may read from, or null if it was dismissed before its turn.</summary>
    public Task<SharedCommit?> Started => _started.Task;

    public Task<FinishedAttempt> Finished => _finished.Task;

    /// <summary>The outcome, and after a conflict usually the turn of the next attempt.</summary>
    public Task<(TurnOutcome Outcome, Turn? Next)> Decided => _decided.Task;

    public void Start(SharedCommit commit) => _started.SetResult(commit);

    /// <summary>Hands a closed attempt to the queue, which may continue on this thread.</summary>
    public void Finish(TransactionAttempt closed, WriteBuffer? writes) =>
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

    public Turn ForNextAttempt(TurnNeed nextNeed, IEnumerable<KvRange> used) =>
        new(run, attempt + 1, key, nextNeed, used) { IsRetry = true, Trace = Trace };
}
