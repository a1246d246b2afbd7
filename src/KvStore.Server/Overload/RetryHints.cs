using KvStore.Raft;

namespace KvStore.Server.Overload;

/// <summary>
/// Tells a refused client to return when the node could have served the work that it has refused so far. With a fixed
/// delay, thousands of clients would use up the capacity with their refusals. Not thread-safe.
/// </summary>
internal sealed class RetryHints
{
    /// <summary>The hints are spread up to twice these times, so that refused clients do not return together.</summary>
    private static readonly TimeSpan Min = TimeSpan.FromMilliseconds(500), Max = TimeSpan.FromSeconds(3);

    private MonotonicTime _servedAt;

    /// <param name="work">The time for which the refused request would have occupied the node.</param>
    public TimeSpan Next(TimeSpan work, MonotonicTime now)
    {
        var earlierWork = _servedAt > now ? _servedAt - now : TimeSpan.Zero;
        var refusedWork = earlierWork + work < Max ? earlierWork + work : Max;
        _servedAt = now + refusedWork;

        var delay = refusedWork > Min ? refusedWork : Min;
        return delay * (1 + Ambient.Random.NextDouble());
    }
}
