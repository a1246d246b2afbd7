namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Cancels attempts that take too long. Attempts that start at about the same time share a timer, because a gRPC
/// deadline would cost one timer per call on both the client and the node. Thread-safe.
/// </summary>
/// <remarks>
/// While the node completes other slow calls, it is working off a backlog, so waiting attempts get further periods.
/// Repeating them would lengthen that backlog until no call completed in time.
/// </remarks>
/// <param name="limit">The length of a period. An attempt gets between 7/8 and all of its first period.</param>
internal sealed class AttemptTimer(TimeSpan limit, TimeProvider time)
{
    /// <summary>With the default timeouts, these periods outlast the node's own limit of 10 s for a call.</summary>
    public const int PeriodsMax = 4;

    /// <summary>The newest timeout for each number of periods.</summary>
    private readonly SharedTimeout?[] _newest = new SharedTimeout?[PeriodsMax];
    private long _slowResponses;

    public TimeSpan Limit => limit;

    /// <summary>Returns the cancellation token for an attempt that starts now.</summary>
    /// <param name="left">The time until the caller's deadline, which must be at least one period.</param>
    public CancellationToken Begin(TimeSpan left)
    {
        var (now, periods) = (time.GetTimestamp(), (int)Math.Clamp(left / limit, 1, PeriodsMax));
        if (Volatile.Read(ref _newest[periods - 1]) is not { } shared
            || time.GetElapsedTime(shared.Began, now) >= limit / 8)
        {
            // Neither the token source nor its timer needs disposal, because a timer is released when it fires.
            shared = new SharedTimeout(now, new CancellationTokenSource());
            StartPeriod(shared.Source, periods);
            Volatile.Write(ref _newest[periods - 1], shared);
        }
        return shared.Source.Token;
    }

    /// <summary>Records that the node has completed an attempt which began at the given timestamp.</summary>
    public void Completed(long began)
    {
        if (time.GetElapsedTime(began) >= limit / 3) Interlocked.Increment(ref _slowResponses);
    }

    private void StartPeriod(CancellationTokenSource source, int periodsLeft)
    {
        var before = Interlocked.Read(ref _slowResponses);
        _ = time.CreateTimer(_ =>
        {
            if (periodsLeft > 1 && Interlocked.Read(ref _slowResponses) != before) StartPeriod(source, periodsLeft - 1);
            else source.Cancel();
        }, null, limit, Timeout.InfiniteTimeSpan);
    }

    private sealed record SharedTimeout(long Began, CancellationTokenSource Source);
}
