namespace KvStore.Cli;

/// <summary>
/// Keeps a limit that the user gave also where no answer comes: without a quorum nobody says that the time is over. It
/// covers all that is done to get something, from the first contact on.
/// </summary>
internal sealed class WaitLimit : IDisposable
{
    /// <summary>That what waits is free has to be found out, however short the limit.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(2);
    /// <summary>An answer in time says more than that there was none; and a place in a queue is given up.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromMilliseconds(300);
    /// <summary>A timer takes no more than 49 days.</summary>
    private static readonly TimeSpan TimerMax = TimeSpan.FromDays(49);

    private readonly CancellationTokenSource _over;
    private readonly string _what;

    /// <param name="wait">Null: for ever.</param>
    /// <param name="what">Begins the message.</param>
    /// <param name="time">The clock.</param>
    public WaitLimit(TimeSpan? wait, string what, TimeProvider time)
    {
        var limit = wait is not { } given || given > TimerMax
            ? Timeout.InfiniteTimeSpan : (given > AnswerTime ? given : AnswerTime) + Margin;
        (_what, _over) = (what, new CancellationTokenSource(limit, time));
    }

    /// <exception cref="CommandException">The time is over.</exception>
    public async Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> work, CancellationToken interrupted)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(_over.Token, interrupted);
        var working = work(end.Token);
        try
        {
            await ((Task)working).WaitAsync(_over.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!working.IsCompleted)
                await Task.WhenAny(working, Task.Delay(Margin, CancellationToken.None)).ConfigureAwait(false);
            return working.IsCompleted
                ? await working.ConfigureAwait(false) : throw new OperationCanceledException(_over.Token);
        }
        catch (OperationCanceledException) when (_over.IsCancellationRequested && !interrupted.IsCancellationRequested)
        {
            throw new CommandException(ExitCode.Deadline,
                $"{_what}: timed out without a response; the cluster may have no quorum");
        }
    }

    public void Dispose() => _over.Dispose();
}
