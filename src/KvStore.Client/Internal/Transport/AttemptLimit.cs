namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Cancels attempts that take too long. Those that begin at about the same time share a timer: a deadline for each
/// costs client and node a timer a call. Thread-safe.
/// </summary>
/// <param name="limit">No attempt lasts longer; each may last seven eighths of it.</param>
internal sealed class AttemptLimit(TimeSpan limit, TimeProvider time)
{
    private volatile Shared? _newest;

    /// <summary>For an attempt that begins at this moment.</summary>
    public CancellationToken Begin()
    {
        var now = time.GetTimestamp();
        // Not disposed: its timer ends by firing.
        if (_newest is not { } shared || time.GetElapsedTime(shared.Began, now) >= limit / 8)
            _newest = shared = new Shared(now, new CancellationTokenSource(limit, time).Token);
        return shared.Token;
    }

    private sealed record Shared(long Began, CancellationToken Token);
}
