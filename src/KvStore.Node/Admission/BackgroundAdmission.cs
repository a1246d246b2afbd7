using KvStore.Raft;

namespace KvStore.Node.Admission;

/// <summary>
/// The budget that all background work of a node shares (docs/internals/decisions/admission.md). It is unlimited while
/// no client writes. Otherwise its rate is halved after each window with a slow write, and grows after each other one.
/// Thread-safe.
/// </summary>
internal sealed class BackgroundAdmission
{
    internal const double BytesPerSecondMin = 4 << 20, BytesPerSecondAtStart = 8 << 20;
    private const double BytesPerSecondMax = 1 << 30, Growth = 1.05;

    /// <summary>
    /// A write is slow if it takes this many times the usual latency. The rate grows until writes are slow, so the
    /// factor must be below the slowdown that is acceptable.
    /// </summary>
    private const int SlowFactor = 2;

    /// <summary>The usual latency is a moving average over about this many windows.</summary>
    private const int WindowsAveraged = 16;

    /// <summary>
    /// Copies always get this multiple of the write rate, so that two at a time catch up. The write rate is that of the
    /// busiest recent window, because bulk loads write in bursts.
    /// </summary>
    private const double CopyMultiple = 4, WriteRateDecay = 0.9;

    internal static readonly TimeSpan Window = TimeSpan.FromMilliseconds(100), IdleAfter = TimeSpan.FromSeconds(1);

    /// <summary>The longest time that a task waits for other tasks, however many there are.</summary>
    internal static readonly TimeSpan QueueMax = TimeSpan.FromMilliseconds(25);

    /// <summary>The share of the rate that one piece may use. A task that comes this late also loses nothing.</summary>
    private static readonly TimeSpan PieceTime = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();
    private double _rate = BytesPerSecondAtStart, _writeRate;
    private MonotonicTime _foregroundUntil, _backgroundUntil, _next, _windowStart;
    private long _writtenBytes, _backgroundBytes;

    /// <summary>The latency of this window's slowest write, and the usual value of that latency.</summary>
    private TimeSpan _slowest, _usual;

    /// <summary>Records client writes that were replicated and applied together.</summary>
    /// <param name="latency">Null if all of them belong to a bulk load.</param>
    public void ObserveWrites(TimeSpan? latency, int bytes, MonotonicTime now)
    {
        lock (_lock)
        {
            CloseWindow(now);
            _writtenBytes += bytes;
            if (latency is not { } foreground) return;
            _foregroundUntil = now + IdleAfter;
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
            var queue = TimeSpan.FromTicks(Math.Clamp((_next - now).Ticks, -PieceTime.Ticks, QueueMax.Ticks));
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

    /// <summary>The size for a copy's next piece. A client's write may have to wait behind one piece.</summary>
    public int PieceBytes(int bytesMax, MonotonicTime now)
    {
        lock (_lock)
            return now >= _foregroundUntil ? bytesMax
                : (int)Math.Min(bytesMax, Math.Max(_rate, CopyMultiple * _writeRate) * PieceTime.TotalSeconds);
    }

    private void CloseWindow(MonotonicTime now)
    {
        var seconds = (now - _windowStart).TotalSeconds;
        if (seconds < Window.TotalSeconds) return;
        var isBackgroundIdle = _windowStart >= _backgroundUntil;
        var isSlow = _slowest > SlowFactor * _usual;
        // If writes are slow although the rate cannot be halved again, the cause is the load or the hardware.
        if (isBackgroundIdle ? _slowest > TimeSpan.Zero : isSlow && _rate < 2 * BytesPerSecondMin) LearnUsualLatency();
        var rate = isBackgroundIdle ? BytesPerSecondAtStart
            : isSlow ? Math.Min(_rate, _backgroundBytes / seconds) / 2 : _rate * Growth;
        _rate = Math.Clamp(rate, BytesPerSecondMin, BytesPerSecondMax);
        _writeRate =
            Math.Max(_writtenBytes / seconds, _writeRate * Math.Pow(WriteRateDecay, seconds / Window.TotalSeconds));
        (_windowStart, _slowest, _writtenBytes, _backgroundBytes) = (now, TimeSpan.Zero, 0, 0);
    }

    /// <summary>A single stall, such as an election, raises the average only a little.</summary>
    private void LearnUsualLatency() => _usual = _usual == TimeSpan.Zero ? _slowest
        : _usual + ((_slowest > SlowFactor * _usual ? SlowFactor * _usual : _slowest) - _usual) / WindowsAveraged;
}
