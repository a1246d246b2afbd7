using KvStore.Raft;

namespace KvStore.Node.Admission;

/// <summary>
/// A rate limit, in bytes per second, that all background work of a node shares
/// (docs/internals/decisions/admission.md). The limit does not apply while no client is writing. Otherwise it is raised
/// gradually until about one client write in a hundred is slow. Thread-safe.
/// </summary>
internal sealed class BackgroundAdmission
{
    /// <summary>The minimum rate. Even on a saturated node, it copies 500 GB in about six hours.</summary>
    internal const double BytesPerSecondMin = 22 << 20;
    private const double BytesPerSecondMax = 1 << 30;

    /// <summary>
    /// The factors by which the rate grows per window, before and after the first window with slow writes.
    /// </summary>
    private const double GrowthAtStart = 1.15, Growth = 1.05;

    /// <summary>
    /// A write counts as slow if it takes longer than this multiple of the usual p99 latency. The background rate is
    /// raised until writes become slow, so this factor must be lower than the slowdown that clients can accept.
    /// </summary>
    private const double SlowFactor = 2.5;

    /// <summary>
    /// The first constant is the fraction of slow writes that is tolerated per measurement window. Above it, the
    /// background rate is reduced by the fraction of slow writes times the second constant. In a window with few
    /// writes, a single outlier exceeds the tolerated fraction. The second constant is therefore chosen so that, near
    /// that fraction, reductions and growth cancel out.
    /// </summary>
    private const double SlowShareMax = 0.01, ReductionPerSlowShare = 3;

    /// <summary>
    /// A data copy may always run at <c>CopyMultiple</c> times the clients' write rate, so that even two concurrent
    /// copies can catch up with the writes. The write rate is taken from the busiest recent measurement window, because
    /// bulk loads write in bursts.
    /// </summary>
    private const double CopyMultiple = 4, WriteRateDecay = 0.9;

    internal static readonly TimeSpan Window = TimeSpan.FromMilliseconds(100), IdleAfter = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The longest time that a background task waits for other background tasks, however many there are.
    /// </summary>
    internal static readonly TimeSpan QueueMax = TimeSpan.FromMilliseconds(25);

    /// <summary>
    /// The minimum duration of one piece of background work. A piece contains the bytes that the rate allows in this
    /// time, or in the usual p99 latency if that is longer. On a node with slow writes, smaller pieces would keep a
    /// task from reaching its rate.
    /// </summary>
    private static readonly TimeSpan PieceTimeMin = TimeSpan.FromMilliseconds(5);

    /// <summary>How late a task may start its next piece and still be allowed to make up for the lost time.</summary>
    private static readonly TimeSpan Credit = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();
    private readonly BaselineLatency _usual = new();
    private double _rate = BytesPerSecondMin, _growth = GrowthAtStart, _writeRate;
    private MonotonicTime _foregroundUntil, _backgroundUntil, _next, _nextChunk, _windowStart;

    // Statistics of the current window.
    private long _writtenBytes, _backgroundBytes;
    private int _writes, _slowWrites;
    private TimeSpan _slowest;

    /// <summary>The configured limit for copies, moves, bulk loads and the readers of backups together.</summary>
    public BackgroundRateLimit Limit { get; } = new();

    /// <summary>The configured limit for copies and moves alone. It also covers all their catch-up rounds.</summary>
    public BackgroundRateLimit CopyLimit { get; } = new();

    /// <summary>Records client writes that were replicated and applied together.</summary>
    /// <param name="latency">The latency of the writes, or null if all of them belong to a bulk load.</param>
    public void ObserveWrites(TimeSpan? latency, int bytes, MonotonicTime now)
    {
        lock (_lock)
        {
            CloseWindow(now);
            _writtenBytes += bytes;
            if (latency is not { } foreground) return;
            _foregroundUntil = now + IdleAfter;
            if (now >= _backgroundUntil) _usual.Add(foreground);
            _writes++;
            if (foreground > SlowFactor * _usual.Value) _slowWrites++;
            if (foreground > _slowest) _slowest = foreground;
        }
    }

    /// <summary>Records a piece of background work, and returns when its task may start the next piece.</summary>
    public MonotonicTime Charge(long bytes, MonotonicTime now)
    {
        lock (_lock)
        {
            CloseWindow(now);
            _backgroundUntil = now + IdleAfter;
            _backgroundBytes += bytes;
            if (now >= _foregroundUntil) return now;
            var queue = TimeSpan.FromTicks(Math.Clamp((_next - now).Ticks, -Credit.Ticks, QueueMax.Ticks));
            return _next = now + queue + TimeSpan.FromSeconds(bytes / _rate);
        }
    }

    /// <summary>Like <see cref="Charge"/>, for a copy that has to catch up with the writes.</summary>
    public MonotonicTime ChargeCopy(long bytes, MonotonicTime now)
    {
        var admitted = Charge(bytes, now);
        var secondsMax = bytes / (CopyMultiple * Volatile.Read(ref _writeRate));
        return secondsMax < (admitted - now).TotalSeconds ? now + TimeSpan.FromSeconds(secondsMax) : admitted;
    }

    /// <summary>Charges a chunk of a snapshot or a moving range to the budget and to <see cref="CopyLimit"/>.</summary>
    public void ChargeChunk(int bytes, MonotonicTime now)
    {
        CopyLimit.Charge(this, bytes, now);
        var admitted = ChargeCopy(bytes, now);
        lock (_lock) _nextChunk = admitted > now ? admitted : default;
    }

    /// <summary>Returns the time, possibly in the past, from which the node may send another such chunk.</summary>
    public MonotonicTime NextChunkAt(MonotonicTime now)
    {
        var delay = CopyLimit.DelayOf(this, now);
        lock (_lock) return delay > TimeSpan.Zero && now + delay > _nextChunk ? now + delay : _nextChunk;
    }

    /// <summary>
    /// Returns how many bytes a copy may process in its next piece. The size is limited while clients are writing,
    /// because a client's write may have to wait for a whole piece.
    /// </summary>
    public int PieceBytes(int bytesMax, MonotonicTime now)
    {
        lock (_lock)
        {
            if (now >= _foregroundUntil) return bytesMax;
            var seconds = Math.Max(PieceTimeMin.TotalSeconds, _usual.Value.TotalSeconds);
            var bytes = Math.Max(_rate, CopyMultiple * _writeRate) * seconds;
            return (int)Math.Min(bytesMax, bytes);
        }
    }

    private void CloseWindow(MonotonicTime now)
    {
        var seconds = (now - _windowStart).TotalSeconds;
        if (seconds < Window.TotalSeconds) return;
        if (_windowStart >= _backgroundUntil) (_rate, _growth) = (BytesPerSecondMin, GrowthAtStart);
        else Adapt(_backgroundBytes / seconds);
        _writeRate =
            Math.Max(_writtenBytes / seconds, _writeRate * Math.Pow(WriteRateDecay, seconds / Window.TotalSeconds));
        (_windowStart, _slowest, _writtenBytes, _backgroundBytes) = (now, TimeSpan.Zero, 0, 0);
        (_writes, _slowWrites) = (0, 0);
    }

    /// <param name="usedRate">The rate that the tasks have reached in the window.</param>
    private void Adapt(double usedRate)
    {
        if (_slowWrites <= SlowShareMax * _writes)
        {
            // Raise the limit to at most twice the rate that was actually used, because nothing shows yet that a higher
            // rate is harmless.
            _rate = Math.Clamp(Math.Min(_rate * _growth, 2 * usedRate), _rate, BytesPerSecondMax);
            return;
        }
        // If writes are slow even at the minimum rate, the cause is the load or the hardware, so raise the baseline.
        if (_rate <= BytesPerSecondMin) _usual.Raise(_slowest);
        var kept = Math.Max(0.5, 1 - ReductionPerSlowShare * _slowWrites / _writes);
        (_rate, _growth) = (Math.Max(Math.Clamp(usedRate, _rate / 2, _rate) * kept, BytesPerSecondMin), Growth);
    }
}
