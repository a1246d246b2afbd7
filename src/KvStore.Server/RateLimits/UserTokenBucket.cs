using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Server.Configuration;

namespace KvStore.Server.RateLimits;

/// <summary>
/// The token bucket of one user. A call is admitted while any quota remains, and may exceed that quota. No call is
/// therefore too large to be admitted, and responses can be charged once their size is known. Thread-safe.
/// </summary>
internal sealed class UserTokenBucket(string user, UserRateLimit limit, ITimeSource time)
{
    private const long Second = 1_000_000_000, Millisecond = 1_000_000;
    /// <summary>The burst size: unused quota accumulates for at most this time.</summary>
    private const long BurstMax = Second;
    /// <summary>The maximum period over which the retries of throttled calls are spread.</summary>
    private const long RetrySpreadMax = Second;

    private readonly Lock _lock = new();
    /// <summary>
    /// Guarded by _lock. For operations and for bytes, the time at which the bucket will have refilled enough to cover
    /// all usage so far.
    /// </summary>
    private long _operationsPaid = long.MinValue, _bytesPaid = long.MinValue;
    /// <summary>
    /// Guarded by _lock. The retry time for the next throttled call. It advances with each refusal, so that the retries
    /// do not all arrive at once.
    /// </summary>
    private long _nextRetryTime = long.MinValue;

    /// <summary>
    /// Charges the call and returns null, or returns an error if it is throttled. A throttled call is not charged.
    /// </summary>
    public NodeError? TryTake(int operations, int bytes)
    {
        lock (_lock)
        {
            var (now, paid) = (time.Now.Nanoseconds, Math.Max(_operationsPaid, _bytesPaid));
            if (paid <= now)
            {
                Take(operations, bytes, now);
                return null;
            }

            var retryAt = Math.Clamp(_nextRetryTime, paid, paid + RetrySpreadMax);
            _nextRetryTime = retryAt + Math.Max(Cost(operations, limit.Operations), Cost(bytes, limit.Bytes));
            var exceeded = paid == _bytesPaid ? $"{limit.Bytes} bytes" : $"{limit.Operations} operations";
            return new NodeError(NodeErrorCode.ResourceExhausted,
                $"user {user} has exceeded the rate limit of {exceeded} per second on this node; retry later")
            {
                RetryAfter = TimeSpan.FromMilliseconds((retryAt - now + Millisecond - 1) / Millisecond),
            };
        }
    }

    /// <summary>Charges usage unconditionally, for responses and for calls that are never throttled.</summary>
    public void Take(int operations, int bytes)
    {
        lock (_lock) Take(operations, bytes, time.Now.Nanoseconds);
    }

    private void Take(int operations, int bytes, long now)
    {
        _operationsPaid = Math.Max(_operationsPaid, now - BurstMax) + Cost(operations, limit.Operations);
        _bytesPaid = Math.Max(_bytesPaid, now - BurstMax) + Cost(bytes, limit.Bytes);
    }

    private static long Cost(int amount, long perSecond) => perSecond == 0 ? 0 : amount * Second / perSecond;
}
