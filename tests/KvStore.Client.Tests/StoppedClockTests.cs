using KvStore.Client.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace KvStore.Client.Tests;

/// <summary>An application's test may give the client a clock that it never advances.</summary>
public sealed class StoppedClockTests
{
    private static readonly TimeSpan Delay = TimeSpan.FromSeconds(1), Margin = 2 * RunningClock.StoppedAfter;

    private readonly FakeTimeProvider _application = new();
    private readonly ManualTimeProvider _real = new();
    private readonly RunningClock _clock;
    private int _ticks;

    public StoppedClockTests() => _clock = new(_application, _real);

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_call_is_retried_with_a_fake_clock_in_the_container_or_the_options(bool isInOptions)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var services = new ServiceCollection().AddSingleton<TimeProvider>(_application);
        services.AddKvStoreClient(cluster.Addresses[1], options =>
        {
            options.Timeout = Patiently.Limit;
            options.ConnectTimeout = Patiently.Limit;
            if (isInOptions) options.TimeProvider = _application;
        });
        await using var provider = services.BuildServiceProvider();
        var client = provider.GetRequiredService<IKvClient>();
        cluster.Node(1).Next(Fate.Exhausted);

        await client.PutAsync("a", "1").AsTask().WaitAsync(Patiently.Limit);

        Assert.Equal("1", (await client.GetAsync("a").AsTask().WaitAsync(Patiently.Limit))?.ValueText);
    }

    [Fact]
    public void Timers_and_timestamps_continue_in_real_time_but_the_date_does_not()
    {
        var (began, date) = (_clock.GetTimestamp(), _clock.GetUtcNow());
        using var timer = StartTimer(Timeout.InfiniteTimeSpan);

        _real.AdvanceTo(Delay - Margin);
        Assert.Equal(0, _ticks);
        _real.AdvanceTo(Delay + Margin);
        Assert.Equal(1, _ticks);
        Assert.InRange(_clock.GetElapsedTime(began), Delay, Delay + Margin);
        Assert.Equal(date, _clock.GetUtcNow());

        _application.Advance(Delay);
        Assert.Equal(1, _ticks);
        Assert.InRange(_clock.GetElapsedTime(began), 2 * Delay, (2 * Delay) + Margin);
    }

    [Fact]
    public void A_timer_fires_once_when_the_test_advances_its_clock()
    {
        using var timer = StartTimer(Timeout.InfiniteTimeSpan);

        _application.Advance(Delay);
        Assert.Equal(1, _ticks);

        _real.AdvanceTo(10 * Delay);
        Assert.Equal(1, _ticks);
    }

    [Fact]
    public void A_periodic_timer_repeats_until_it_is_disposed()
    {
        using (StartTimer(period: Delay)) _real.AdvanceTo((3 * Delay) + Margin);

        _real.AdvanceTo(10 * Delay);
        _application.Advance(10 * Delay);

        Assert.Equal(3, _ticks);
    }

    [Fact]
    public void Occasional_small_steps_do_not_hold_a_timer_back()
    {
        using var timer = StartTimer(Timeout.InfiniteTimeSpan);

        for (var step = 1; step <= 4; step++)
        {
            _application.Advance(TimeSpan.FromMilliseconds(1));
            _real.AdvanceTo(step * Delay / 2);
        }

        Assert.Equal(1, _ticks);
    }

    [Fact]
    public void A_slow_clock_keeps_its_pace()
    {
        var began = _clock.GetTimestamp();
        using var timer = StartTimer(Timeout.InfiniteTimeSpan);

        for (var step = 1; step <= 100; step++)
        {
            _application.Advance(TimeSpan.FromMilliseconds(1));
            _real.AdvanceTo(step * RunningClock.StoppedAfter / 2);
        }

        Assert.Equal(0, _ticks);
        Assert.Equal(TimeSpan.FromMilliseconds(100), _clock.GetElapsedTime(began));
    }

    private ITimer StartTimer(TimeSpan period) => _clock.CreateTimer(_ => _ticks++, null, Delay, period);
}
