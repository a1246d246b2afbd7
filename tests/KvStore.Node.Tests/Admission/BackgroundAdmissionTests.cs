using KvStore.Node.Admission;
using KvStore.Raft;

namespace KvStore.Node.Tests.Admission;

public sealed class BackgroundAdmissionTests
{
    private const int Mebibyte = 1 << 20, PieceBytesMax = 256 << 10;
    private static readonly TimeSpan Usual = TimeSpan.FromMilliseconds(1), Tick = TimeSpan.FromMilliseconds(1);

    private readonly BackgroundAdmission _admission = new();
    private MonotonicTime _now = new(1_000_000_000), _admitted;

    public BackgroundAdmissionTests() => Run(seconds: 2, Usual, hasBackgroundWork: false);

    [Fact]
    public void Nothing_is_limited_once_clients_have_stopped_writing()
    {
        Assert.True(_admission.Charge(Mebibyte, _now) > _now);
        Assert.True(_admission.PieceBytes(PieceBytesMax, _now) < PieceBytesMax);
        _now += BackgroundAdmission.IdleAfter;
        Assert.Equal(_now, _admission.Charge(1L << 40, _now));
        Assert.Equal(PieceBytesMax, _admission.PieceBytes(PieceBytesMax, _now));
    }

    [Fact]
    public void The_rate_grows_while_writes_are_fast_and_falls_to_its_minimum_while_they_are_slow()
    {
        Run(seconds: 8, Usual);
        Assert.True(Run(seconds: 1, Usual) > 200);
        Run(seconds: 1, 1000 * Usual);
        Assert.InRange(Run(seconds: 1, 1000 * Usual), 21.5, 22.5);
    }

    [Fact]
    public void The_rate_falls_before_writes_take_three_times_the_usual_latency()
    {
        Run(seconds: 8, Usual);
        Run(seconds: 0.5, 2.9 * Usual);
        Assert.True(Run(seconds: 0.2, 2.9 * Usual) < 50);
    }

    [Fact]
    public void The_usual_outliers_do_not_slow_a_task_down()
    {
        var random = new Random(1);
        TimeSpan Latency(double _) => Usual * random.Next(1000) switch { < 3 => 20, < 20 => 3, _ => 1 };
        Run(seconds: 10, Latency, hasBackgroundWork: false);
        Assert.True(Run(seconds: 4, Latency) > 40);
    }

    [Fact]
    public void The_rate_settles_where_about_one_write_in_a_hundred_is_slow()
    {
        var (random, slow) = (new Random(1), 0);
        TimeSpan Latency(double mebibytesPerSecond)
        {
            if (random.NextDouble() >= 0.01 * Math.Pow(mebibytesPerSecond / 40, 3)) return Usual;
            slow++;
            return 5 * Usual;
        }

        Assert.InRange(Run(seconds: 20, Latency), 30, 50);
        Assert.InRange(slow / 20_000.0, 0.005, 0.015);
    }

    [Fact]
    public void Writes_that_the_work_of_another_node_has_slowed_do_not_become_the_usual_ones()
    {
        Run(seconds: 5, 3 * Usual, hasBackgroundWork: false);
        Assert.True(Run(seconds: 1, 3 * Usual) < 30);
    }

    [Fact]
    public void A_task_that_is_slow_by_itself_does_not_raise_the_rate_for_the_next_one()
    {
        for (var step = 0; step < 500; step++, _now += 10 * Tick)
        {
            _admission.ObserveWrites(Usual, 100, _now);
            _admission.Charge(1024, _now);
        }
        Assert.InRange(Run(seconds: 0.1, Usual), 22, 30);
    }

    [Fact]
    public void A_stall_among_the_first_writes_of_a_node_does_not_become_the_usual_latency()
    {
        var usual = new BaselineLatency();
        foreach (var factor in (int[])[1000, 1, 1000]) usual.Add(factor * Usual);
        Assert.Equal(2 * Usual, usual.Value);
    }

    [Fact]
    public void Pieces_are_larger_where_writes_are_always_slow()
    {
        Assert.InRange(_admission.PieceBytes(PieceBytesMax, _now), 0, PieceBytesMax / 2);
        Run(seconds: 10, 20 * Usual, hasBackgroundWork: false);
        Assert.Equal(PieceBytesMax, _admission.PieceBytes(PieceBytesMax, _now));
    }

    [Fact]
    public void A_copy_is_faster_than_the_writes_of_a_bulk_load_so_that_it_catches_up()
    {
        Run(seconds: 1, 1000 * Usual);
        _admission.ObserveWrites(latency: null, 2 * Mebibyte, _now);
        _admission.ObserveWrites(latency: null, 0, _now += BackgroundAdmission.Window);
        Assert.InRange((_admission.ChargeCopy(Mebibyte, _now) - _now).TotalMilliseconds, 10, 25);
        Assert.True((_admission.Charge(Mebibyte, _now) - _now).TotalMilliseconds > 40);
    }

    [Fact]
    public void Regular_stalls_with_another_cause_do_not_keep_the_rate_at_its_minimum()
    {
        for (var round = 0; round < 60; round++)
        {
            _admission.ObserveWrites(20 * Usual, 100, _now);
            Run(seconds: 0.5, Usual);
        }
        Assert.True(Run(seconds: 1, Usual) > 200);
    }

    [Fact]
    public void A_latency_that_stays_high_at_the_lowest_rate_becomes_the_usual_one()
    {
        Run(seconds: 15, 10 * Usual);
        Assert.True(Run(seconds: 1, 10 * Usual) > 200);
    }

    [Fact]
    public void Tasks_share_the_rate_but_none_waits_long_for_the_others()
    {
        const int Piece = 8 << 10;
        var duration = TimeSpan.FromSeconds(Piece / BackgroundAdmission.BytesPerSecondMin);
        var first = _admission.Charge(Piece, _now);
        Assert.Equal(first + duration, _admission.Charge(Piece, _now));
        for (var task = 0; task < 100; task++) _admission.Charge(Mebibyte, _now);
        Assert.Equal(_now + BackgroundAdmission.QueueMax + duration, _admission.Charge(Piece, _now));
    }

    /// <summary>
    /// Simulates one client write per millisecond alongside a background task, and returns the task's throughput in
    /// mebibytes per second.
    /// </summary>
    private double Run(double seconds, TimeSpan latency, bool hasBackgroundWork = true) =>
        Run(seconds, _ => latency, hasBackgroundWork);

    /// <summary>
    /// Like the other overload, but computes the write latency from the background task's current throughput in
    /// mebibytes per second.
    /// </summary>
    private double Run(double seconds, Func<double, TimeSpan> latency, bool hasBackgroundWork = true)
    {
        var (bytes, recent) = (0L, 0.0);
        for (var end = _now + TimeSpan.FromSeconds(seconds); _now < end; _now += Tick)
        {
            _admission.ObserveWrites(latency(recent / Mebibyte / (20 * Tick).TotalSeconds), 100, _now);
            recent *= 0.95;
            while (hasBackgroundWork && _now >= _admitted)
            {
                var piece = _admission.PieceBytes(PieceBytesMax, _now);
                (_admitted, bytes, recent) = (_admission.Charge(piece, _now), bytes + piece, recent + piece);
            }
        }
        return (double)bytes / Mebibyte / seconds;
    }
}
