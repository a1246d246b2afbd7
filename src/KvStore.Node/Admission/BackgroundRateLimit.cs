using KvStore.Raft;

namespace KvStore.Node.Admission;

/// <summary>
/// A configured limit on the combined rate of transfers (docs/internals/decisions/admission.md). The bytes of a
/// transfer become its debt, and the rate is divided equally among the transfers that have debts, so a large or greedy
/// transfer cannot starve another. Any object can identify a transfer. Thread-safe.
/// </summary>
internal sealed class BackgroundRateLimit
{
    /// <summary>
    /// A transfer may continue while its debt can be repaid within this time. It then reaches its rate even if its
    /// timer fires late.
    /// </summary>
    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The bounds of a delay. The upper bound lets a waiting transfer notice that its share or the limit has changed.
    /// </summary>
    private static readonly TimeSpan DelayMin = TimeSpan.FromMilliseconds(1), DelayMax = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly Dictionary<object, double> _debts = [];
    private long _bytesPerSecond;
    private MonotonicTime _repaidAt;

    /// <summary>The limit, or 0 for no limit. A change also applies to running transfers.</summary>
    public long BytesPerSecond
    {
        get => Volatile.Read(ref _bytesPerSecond);
        set => Volatile.Write(ref _bytesPerSecond, value);
    }

    /// <summary>The sum of all debts in bytes, as of the last charge or delay.</summary>
    public double Debt
    {
        get
        {
            lock (_lock) return _debts.Values.Sum();
        }
    }

    public void Charge(object transfer, long bytes, MonotonicTime now)
    {
        lock (_lock)
        {
            if (Repay(now) > 0) _debts[transfer] = _debts.GetValueOrDefault(transfer) + bytes;
        }
    }

    /// <summary>Returns zero if the transfer may continue, and otherwise the time until it should ask again.</summary>
    public TimeSpan DelayOf(object transfer, MonotonicTime now)
    {
        lock (_lock)
        {
            var rate = Repay(now);
            if (!_debts.TryGetValue(transfer, out var debt)) return TimeSpan.Zero;
            var delay = TimeSpan.FromSeconds(debt * _debts.Count / rate) - Burst;
            return delay <= TimeSpan.Zero ? TimeSpan.Zero
                : TimeSpan.FromTicks(Math.Clamp(delay.Ticks, DelayMin.Ticks, DelayMax.Ticks));
        }
    }

    /// <summary>Reduces the debts by the bytes that the elapsed time allows, and returns the current limit.</summary>
    private long Repay(MonotonicTime now)
    {
        var rate = BytesPerSecond;
        if (rate == 0) _debts.Clear();
        if (now <= _repaidAt) return rate;
        var bytes = rate * (now - _repaidAt).TotalSeconds;
        _repaidAt = now;
        if (_debts.Count == 0) return rate;
        // The smallest debts come first, so that the larger ones receive the unused part of their shares.
        var remaining = _debts.Count;
        foreach (var (transfer, debt) in _debts.OrderBy(each => each.Value).ToArray())
        {
            var share = bytes / remaining--;
            bytes -= Math.Min(debt, share);
            if (debt <= share) _debts.Remove(transfer);
            else _debts[transfer] = debt - share;
        }
        return rate;
    }
}
