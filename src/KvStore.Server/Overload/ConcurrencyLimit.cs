using KvStore.Raft;

namespace KvStore.Server.Overload;

/// <summary>
/// Decides how much work may run at once, in the units of <see cref="CallCost"/>. Not thread-safe.
/// </summary>
/// <remarks>
/// A running call queues in the thread pool, in its group, or at the node to which it is forwarded. Its duration shows
/// all these queues, so the limit grows after each successful call that was faster than the target, and shrinks after
/// each slower one. It settles where the mean duration equals the target.
/// <para>
/// A call that waits for a lost quorum or a stalled client uses no capacity, and must not keep other calls out. Calls
/// are therefore counted in generations, each as long as the slowest recent success, and only the last two count.
/// </para>
/// </remarks>
/// <param name="idleDelay">Returns the time that the disk and the network add to a call on an idle cluster.</param>
internal sealed class ConcurrencyLimit(Func<TimeSpan> idleDelay)
{
    /// <summary>This much work may always run, however slow the node is.</summary>
    public const int Min = 256;

    /// <summary>The mean time that running calls may spend in queues.</summary>
    public static readonly TimeSpan QueueingTarget = TimeSpan.FromMilliseconds(50);

    /// <summary>The limit grows by at most this fraction while it turns over once. More would oscillate.</summary>
    private const double Gain = 0.5;

    /// <summary>The limit stays within this multiple of its use, so that a burst cannot fill an outdated one.</summary>
    private const int Headroom = 2;

    private static readonly TimeSpan GenerationMax = TimeSpan.FromSeconds(2);

    private Generation _current, _previous;
    private MonotonicTime _generationBegan;
    private double _limit = Min;

    public int Value => (int)_limit;

    public bool HasRoom => Running < _limit;

    /// <summary>Whether a request that continues its client's turn may still run.</summary>
    public bool HasReserve => Running < 2 * _limit;

    public TimeSpan Target { get; private set; } = QueueingTarget;

    /// <summary>The moving average of the durations of successful calls.</summary>
    public TimeSpan MeanDuration { get; private set; }

    /// <summary>The inverse of the throughput at the limit.</summary>
    public TimeSpan TimePerUnit => MeanDuration / Value;

    /// <summary>Like <see cref="TimePerUnit"/>, but a stall that has passed does not count as a low capacity.</summary>
    public TimeSpan LastingTimePerUnit => (MeanDuration < 4 * Target ? MeanDuration : 4 * Target) / Value;

    /// <summary>Whether calls are so slow that a higher limit would not serve many more of them.</summary>
    public bool IsSaturated => MeanDuration * 2 >= Target;

    private long Running => _current.Running + _previous.Running;

    /// <summary>Begins the next generation if it is due.</summary>
    public void Advance(MonotonicTime now)
    {
        var slowest = Math.Max(_current.SlowestTicks, _previous.SlowestTicks);
        var length = TimeSpan.FromTicks(Math.Min(Math.Max(slowest, 2 * Target.Ticks), GenerationMax.Ticks));
        var age = now - _generationBegan;
        if (age < length) return;

        var wasIdle = age > length + GenerationMax;
        var used = wasIdle ? Running : Math.Max(_current.Peak, _previous.Peak);
        _limit = Math.Max(Min, Math.Min(_limit, Headroom * used));

        _previous = _current;
        _current = new Generation { Number = _previous.Number + 1 };
        _generationBegan = now;
        Target = QueueingTarget + idleDelay();
    }

    /// <summary>Counts work as running, even if there is no room, and returns the number of its generation.</summary>
    public long Add(int units)
    {
        _current.Running += units;
        _current.Peak = Math.Max(_current.Peak, Running);
        return _current.Number;
    }

    public void Remove(int units, long generation)
    {
        if (generation == _current.Number) _current.Running -= units;
        else if (generation == _previous.Number) _previous.Running -= units;
    }

    /// <summary>Adapts the limit to work that has succeeded.</summary>
    public void Measure(int units, TimeSpan duration)
    {
        _current.SlowestTicks = Math.Max(_current.SlowestTicks, duration.Ticks);
        MeanDuration += (duration - MeanDuration) * units / Min;

        var adapted = _limit + (Gain * units * (1 - (duration / Target)));
        var highest = Math.Max(_limit, Headroom * Math.Max(_current.Peak, _previous.Peak));
        _limit = Math.Clamp(adapted, Min, highest);
    }

    private struct Generation
    {
        public long Number;

        /// <summary>The units that were admitted in this generation and still run.</summary>
        public long Running;

        /// <summary>The most units that have run at once during this generation.</summary>
        public long Peak;

        /// <summary>The longest duration of the calls that have succeeded during this generation.</summary>
        public long SlowestTicks;
    }
}
