namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Cancels attempts that take too long. Attempts that start at about the same time share a timer, because a gRPC
/// deadline would cost one timer per call on both the client and the node. Thread-safe.
/// </summary>
/// <param name="limit">The timeout. Each attempt is cancelled after between 7/8 of this time and the full time.</param>
internal sealed class AttemptTimer(TimeSpan limit, TimeProvider time)
{
    private volatile SharedTimeout? _newest;

    public TimeSpan Limit => limit;

    /// <summary>Returns the cancellation token for an attempt that starts now.</summary>
    public CancellationToken Begin()
    {
        var now = time.GetTimestamp();
        // The token source is not disposed, because its timer is released when it fires.
        if (_newest is not { } shared || time.GetElapsedTime(shared.Began, now) >= limit / 8)
            _newest = shared = new SharedTimeout(now, new CancellationTokenSource(limit, time).Token);
        return shared.Token;
    }

    private sealed record SharedTimeout(long Began, CancellationToken Token);
}
