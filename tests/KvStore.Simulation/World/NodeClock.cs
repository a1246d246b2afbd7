using KvStore.Raft;

namespace KvStore.Simulation.World;

/// <summary>
/// The clock of one machine: virtual time with its own offset and rate. It never goes backwards, and stops only while
/// the machine is suspended.
/// </summary>
internal sealed class NodeClock(VirtualClock clock)
{
    /// <summary>The rate of an accurate clock.</summary>
    public const long TrueRate = 1_000_000;

    private long _baseTrue = clock.Now.Nanoseconds;
    private long _baseLocal = clock.Now.Nanoseconds;

    /// <summary>The speed of this clock, in local microseconds per second of virtual time.</summary>
    public long Rate { get; private set; } = TrueRate;

    public MonotonicTime Now => new(_baseLocal + Scaled(clock.Now.Nanoseconds - _baseTrue, Rate, TrueRate));

    public void SetRate(long rate)
    {
        Rebase();
        Rate = rate;
    }

    /// <summary>Makes the clock jump forward. This is a fault, because a correct monotonic clock never jumps.</summary>
    public void Jump(TimeSpan by)
    {
        Rebase();
        _baseLocal += by.Ticks * 100;
    }

    /// <summary>Sets a new origin, as after a reboot.</summary>
    public void StartFrom(MonotonicTime local)
    {
        Rebase();
        _baseLocal = local.Nanoseconds;
    }

    /// <summary>The earliest virtual time at which this clock shows <paramref name="local"/>.</summary>
    public MonotonicTime TrueTimeOf(MonotonicTime local) =>
        new(_baseTrue + Scaled(local.Nanoseconds - _baseLocal, TrueRate, Rate) + (Rate == TrueRate ? 0 : 2));

    /// <summary>Incremented whenever the results of <see cref="TrueTimeOf"/> change.</summary>
    public int Version { get; private set; }

    private void Rebase()
    {
        (_baseLocal, _baseTrue) = (Now.Nanoseconds, clock.Now.Nanoseconds);
        Version++;
    }

    /// <summary>
    /// Multiplies a time by the ratio of two rates. The quotient and the remainder are scaled separately, so that no
    /// product overflows 64 bits. All rates are close to a million.
    /// </summary>
    private static long Scaled(long nanoseconds, long by, long of) =>
        by == of ? nanoseconds : nanoseconds / of * by + nanoseconds % of * by / of;
}
