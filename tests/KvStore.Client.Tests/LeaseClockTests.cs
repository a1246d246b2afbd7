using KvStore.Client.Internal.Leases;

namespace KvStore.Client.Tests;

public sealed class LeaseClockTests
{
    private static readonly TimeSpan Never = Timeout.InfiniteTimeSpan;

    private readonly ManualTimeProvider _awake = new();
    private TimeSpan _slept;

    [Theory]
    [InlineData(0, 10_000)]
    [InlineData(4, 6000)]
    [InlineData(3600, 1100)]
    public void A_timer_counts_the_time_for_which_the_machine_has_slept(int sleepSeconds, int firedAtMilliseconds)
    {
        var clock = new LeaseClock(_awake, () => (_awake.Now + _slept).Ticks * TimeSpan.NanosecondsPerTick);
        // The second round shows that the checks resume after a time without timers.
        foreach (var start in (TimeSpan[])[TimeSpan.Zero, TimeSpan.FromMinutes(1)])
        {
            List<TimeSpan> fired = [];
            using var timer = clock.CreateTimer(_ => fired.Add(_awake.Now), null, TimeSpan.FromSeconds(10), Never);
            _awake.AdvanceTo(start + TimeSpan.FromSeconds(1));
            _slept += TimeSpan.FromSeconds(sleepSeconds);
            _awake.AdvanceTo(start + TimeSpan.FromMinutes(1));
            Assert.Equal([start + TimeSpan.FromMilliseconds(firedAtMilliseconds)], fired);
        }
    }
}
