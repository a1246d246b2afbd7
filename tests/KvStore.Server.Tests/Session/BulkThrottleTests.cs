using KvStore.Node.Admission;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Session;

namespace KvStore.Server.Tests.Session;

public sealed class BulkThrottleTests : ITimeSource
{
    private const int Mebibyte = 1 << 20;
    private readonly BackgroundAdmission _admission = new();
    private readonly BulkThrottle _throttle;

    public BulkThrottleTests() => _throttle = new BulkThrottle(_admission, this, (delay, _) =>
    {
        Now += delay;
        return Task.CompletedTask;
    });

    public MonotonicTime Now { get; private set; }

    private TimeSpan Elapsed => Now - default(MonotonicTime);

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 8)]
    [InlineData(4, 2)]
    public async Task A_bulk_load_runs_at_the_limit(int mebibytesPerSecond, double seconds)
    {
        _admission.Limit.BytesPerSecond = mebibytesPerSecond * Mebibyte;
        for (var i = 0; i < 128; i++) await _throttle.PauseAfterAsync(64 << 10, CancellationToken.None);
        Assert.InRange(Elapsed.TotalSeconds, seconds - 0.1, seconds);
    }

    [Fact]
    public async Task The_pause_after_a_large_request_is_divided_among_later_requests()
    {
        _admission.Limit.BytesPerSecond = Mebibyte;
        await _throttle.PauseAfterAsync(8 * Mebibyte, CancellationToken.None);
        Assert.Equal(BulkThrottle.PauseMax, Elapsed);
        await _throttle.PauseAfterAsync(1, CancellationToken.None);
        Assert.InRange(Elapsed.TotalSeconds, 7.9, 8);
    }
}
