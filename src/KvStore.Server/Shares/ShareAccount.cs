using KvStore.Node;
using KvStore.Node.Time;

namespace KvStore.Server.Shares;

/// <summary>
/// What one user has taken of a share. A call is let in while anything is left and may overdraw it, so that none is
/// too large for ever, and answers can be counted when their size is known. Thread-safe.
/// </summary>
internal sealed class ShareAccount(string user, Share share, ITimeSource time)
{
    private const long Second = 1_000_000_000, Millisecond = 1_000_000;
    /// <summary>The share of so long can be saved up.</summary>
    private const long SavedMax = Second;
    /// <summary>Over so long at most the refused are spread.</summary>
    private const long LineMax = Second;

    private readonly Lock _lock = new();
    /// <summary>Guarded by _lock: the times by which the share has paid for all that was taken.</summary>
    private long _operationsPaid = long.MinValue, _bytesPaid = long.MinValue;
    /// <summary>Guarded by _lock: when the next who is refused is to come back, so that not all come at once.</summary>
    private long _lineEnd = long.MinValue;

    /// <summary>Null: it is taken. A refusal costs nothing.</summary>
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

            var turn = Math.Clamp(_lineEnd, paid, paid + LineMax);
            _lineEnd = turn + Math.Max(Cost(operations, share.Operations), Cost(bytes, share.Bytes));
            var limit = paid == _bytesPaid ? $"{share.Bytes} bytes" : $"{share.Operations} operations";
            return new NodeError(NodeErrorCode.ResourceExhausted,
                $"user {user} has exceeded the rate limit of {limit} per second on this node; retry later")
            {
                RetryAfter = TimeSpan.FromMilliseconds((turn - now + Millisecond - 1) / Millisecond),
            };
        }
    }

    /// <summary>For what is not refused.</summary>
    public void Take(int operations, int bytes)
    {
        lock (_lock) Take(operations, bytes, time.Now.Nanoseconds);
    }

    private void Take(int operations, int bytes, long now)
    {
        _operationsPaid = Math.Max(_operationsPaid, now - SavedMax) + Cost(operations, share.Operations);
        _bytesPaid = Math.Max(_bytesPaid, now - SavedMax) + Cost(bytes, share.Bytes);
    }

    private static long Cost(int amount, long perSecond) => perSecond == 0 ? 0 : amount * Second / perSecond;
}
