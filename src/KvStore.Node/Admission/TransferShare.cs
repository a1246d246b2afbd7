using KvStore.Raft;

namespace KvStore.Node.Admission;

/// <summary>One transfer's share of the node's <see cref="BackgroundRateLimit"/>. Not thread-safe.</summary>
/// <remarks>
/// A copy or a move runs in rounds, each of which sends the writes that were made during the previous round. If clients
/// write faster than the limit, the rounds would grow forever. The limit therefore covers at most half as many bytes of
/// a round as it covered of the previous round, and the rest is sent at once, like ordinary replication.
/// </remarks>
internal sealed class TransferShare(BackgroundRateLimit limit)
{
    private long _chargedBytes, _chargedBytesMax = long.MaxValue;

    /// <summary>Whether the limit has delayed the current round.</summary>
    public bool WasDelayed { get; private set; }

    /// <summary>Records bytes that the transfer has sent or received.</summary>
    public void Charge(long bytes, MonotonicTime now)
    {
        var charged = Math.Min(bytes, _chargedBytesMax - _chargedBytes);
        _chargedBytes += charged;
        if (charged > 0) limit.Charge(this, charged, now);
    }

    /// <inheritdoc cref="BackgroundRateLimit.DelayOf"/>
    public TimeSpan Delay(MonotonicTime now)
    {
        var delay = _chargedBytes < _chargedBytesMax ? limit.DelayOf(this, now) : TimeSpan.Zero;
        WasDelayed |= delay > TimeSpan.Zero;
        return delay;
    }

    public void BeginNextRound() => (_chargedBytesMax, _chargedBytes, WasDelayed) = (_chargedBytes / 2, 0, false);
}
