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
        Assert.InRange(Run(seconds: 1, 1000 * Usual), 3.9, 4.1);
    }

    [Fact]
    public void The_rate_falls_before_writes_take_three_times_the_usual_latency()
    {
        Run(seconds: 8, Usual);
        Run(seconds: 0.5, 2.5 * Usual);
        Assert.True(Run(seconds: 0.2, 2.5 * Usual) < 50);
    }

    [Fact]
    public void A_copy_is_faster_than_the_writes_of_a_bulk_load_so_that_it_catches_up()
    {
        Run(seconds: 1, 1000 * Usual);
        _admission.ObserveWrites(latency: null, 2 * Mebibyte, _now);
        _admission.ObserveWrites(latency: null, 0, _now += BackgroundAdmission.Window);
        Assert.InRange((_admission.ChargeCopy(Mebibyte, _now) - _now).TotalMilliseconds, 10, 25);
        Assert.True((_admission.Charge(Mebibyte, _now) - _now).TotalMilliseconds > 200);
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
        var duration = TimeSpan.FromSeconds(Piece / BackgroundAdmission.BytesPerSecondAtStart);
        var first = _admission.Charge(Piece, _now);
        Assert.Equal(first + duration, _admission.Charge(Piece, _now));
        for (var task = 0; task < 100; task++) _admission.Charge(Mebibyte, _now);
        Assert.Equal(_now + BackgroundAdmission.QueueMax + duration, _admission.Charge(Piece, _now));
    }

    /// <summary>Runs one write per millisecond beside a task, and returns the task's mebibytes per second.</summary>
    private double Run(double seconds, TimeSpan latency, bool hasBackgroundWork = true)
    {
        var bytes = 0L;
        for (var end = _now + TimeSpan.FromSeconds(seconds); _now < end; _now += Tick)
        {
            _admission.ObserveWrites(latency, 100, _now);
            while (hasBackgroundWork && _now >= _admitted)
            {
                var piece = _admission.PieceBytes(PieceBytesMax, _now);
                (_admitted, bytes) = (_admission.Charge(piece, _now), bytes + piece);
            }
        }
        return (double)bytes / Mebibyte / seconds;
    }
}
