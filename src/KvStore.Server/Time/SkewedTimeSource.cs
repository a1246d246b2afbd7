using KvStore.Node.Time;
using KvStore.Raft;

namespace KvStore.Server.Time;

/// <summary>
/// A deliberately skewed clock for fault tests. It is ahead of the inner clock by a constant, and runs faster, slower,
/// or alternately faster and slower. It never goes backwards.
/// </summary>
/// <param name="inner">The underlying clock.</param>
/// <param name="ahead">The constant offset, which must not be negative.</param>
/// <param name="ratePartsPerMillion">The drift, which is negative for a slow clock. It must be greater than
/// −1,000,000.</param>
/// <param name="strobe">The interval at which the drift changes its sign, or zero for a constant drift.</param>
internal sealed class SkewedTimeSource(ITimeSource inner, TimeSpan ahead, int ratePartsPerMillion, TimeSpan strobe)
    : ITimeSource
{
    private const int NanosecondsPerTick = 100;
    private readonly long _start = inner.Now.Nanoseconds;
    private readonly long _ahead = ahead.Ticks * NanosecondsPerTick;
    private readonly long _strobe = strobe.Ticks * NanosecondsPerTick;

    public MonotonicTime Now
    {
        get
        {
            var elapsed = inner.Now.Nanoseconds - _start;
            var gaining = _strobe == 0 ? elapsed : Gaining(elapsed % (2 * _strobe));
            return new MonotonicTime(
                _start + _ahead + elapsed + (long)((Int128)gaining * ratePartsPerMillion / 1_000_000));
        }
    }

    // The time gained in the first half of a cycle is lost in the second half.
    private long Gaining(long inPeriod) => inPeriod < _strobe ? inPeriod : (2 * _strobe) - inPeriod;
}
