namespace KvStore.Cli;

/// <summary>
/// Enforces the user's wait limit on the client side, because a cluster without a quorum never reports the timeout. The
/// limit covers all steps of acquiring a lock, including connecting.
/// </summary>
internal sealed class WaitLimit : IDisposable
{
    /// <summary>
    /// The minimum limit, which leaves enough time to acquire a free lock even with a very short wait.
    /// </summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(2);
    /// <summary>
    /// Extra time for the server's own timeout response, which is more informative, and for leaving the lock's queue.
    /// </summary>
    private static readonly TimeSpan Margin = TimeSpan.FromMilliseconds(300);
    /// <summary>The longest delay that a .NET timer supports.</summary>
    private static readonly TimeSpan TimerMax = TimeSpan.FromDays(49);

    private readonly CancellationTokenSource _over;
    private readonly string _what;

    /// <param name="wait">The limit, or null to wait indefinitely.</param>
    /// <param name="what">The name of the awaited resource, which starts the error message.</param>
    /// <param name="time">The clock.</param>
    public WaitLimit(TimeSpan? wait, string what, TimeProvider time)
    {
        var limit = wait is not { } given || given > TimerMax
            ? Timeout.InfiniteTimeSpan : (given > AnswerTime ? given : AnswerTime) + Margin;
        (_what, _over) = (what, new CancellationTokenSource(limit, time));
    }

    /// <exception cref="CommandException">The limit has expired.</exception>
    public async Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> work, CancellationToken interrupted)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(_over.Token, interrupted);
        var working = work(end.Token);
        try
        {
            await ((Task)working).WaitAsync(_over.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!working.IsCompleted)
                await Task.WhenAny(working, Ambient.Delay(Margin, CancellationToken.None));
            return working.IsCompleted
                ? await working : throw new OperationCanceledException(_over.Token);
        }
        catch (OperationCanceledException) when (_over.IsCancellationRequested && !interrupted.IsCancellationRequested)
        {
            throw new CommandException(ExitCode.Deadline,
                $"{_what}: timed out without a response; the cluster may have no quorum");
        }
    }

    public void Dispose() => _over.Dispose();
}
