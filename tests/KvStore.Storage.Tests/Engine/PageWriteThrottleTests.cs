using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Tests.Engine;

/// <summary>
/// Tests the throttling of page writes. This class also serves as the clock. Disk operations take no time, so the clock
/// advances only while the throttle pauses.
/// </summary>
public sealed class PageWriteThrottleTests : TimeProvider
{
    private const int PageBytes = 4 << 20, BlockBytes = 128 << 10;

    private readonly PageWriteThrottle _pace;
    private TimeSpan _now, _pauseMax;

    public PageWriteThrottleTests() => _pace = new PageWriteThrottle(this, pause =>
    {
        (_now, _pauseMax) = (_now + pause, pause > _pauseMax ? pause : _pauseMax);
    });

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => _now.Ticks;

    [Fact]
    public void A_page_is_written_in_short_steps_only_while_the_log_is_in_use()
    {
        using var segment = new PlainLogFile(new MemoryFileSystem().Open("/log", FileOpen.CreateNew));
        var page = new byte[8 * BlockBytes];
        segment.Write(page, 0, _pace);
        Assert.Equal(TimeSpan.Zero, _now);
        _pace.LogWritten();
        segment.Write(page, 0, _pace);
        Assert.InRange(_now.TotalMilliseconds, 25, 32);
        Assert.InRange(_pauseMax.TotalMilliseconds, 1, 4);
        var idle = _now += TimeSpan.FromSeconds(1);
        segment.Write(page, 0, _pace);
        Assert.Equal(idle, _now);
    }

    [Theory]
    [InlineData(50)]
    [InlineData(500)]
    public void The_pace_stays_ahead_of_the_stores(int mebibytesPerSecond)
    {
        var pageTime = TimeSpan.FromSeconds(4.0 / mebibytesPerSecond);
        for (; _now.TotalSeconds < 3; _now += pageTime) _pace.Filled(PageBytes);
        Assert.InRange(WritePage() / pageTime, 0.5, 0.9);
        _now += TimeSpan.FromHours(1);
        Assert.InRange(PageBytes / WritePage().TotalSeconds / PageWriteThrottle.BytesPerSecondMin, 1, 1.1);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(4, 7)]
    public void Pages_are_not_paced_while_a_store_is_running_out_of_memory(int heldMax, int pacedMax)
    {
        var pages = new PageWriteScheduler(new PageWriteQueue { Pace = _pace }, heldMax);
        using var disk = new ManualResetEventSlim();
        for (var page = 0; page < pacedMax; page++) pages.Add(page, disk.Wait, () => { }, mayWait: true);
        Assert.NotEqual(TimeSpan.Zero, WritePage());
        pages.Add(pacedMax, disk.Wait, () => { }, mayWait: true);
        Assert.Equal(TimeSpan.Zero, WritePage());
        disk.Set();
        pages.WaitUntilPendingAtMost(0);
        Assert.NotEqual(TimeSpan.Zero, WritePage());
    }

    [Fact]
    public void Pages_are_not_paced_while_a_compaction_waits_for_them()
    {
        var pages = new PageWriteScheduler(new PageWriteQueue { Pace = _pace }, heldMax: 4);
        TimeSpan? first = null;
        pages.Add(0, () => first = WritePage(), () => { }, mayWait: true);
        pages.Add(1, () => { }, () => { }, mayWait: true);
        pages.WaitForEarlierPages();
        Assert.Equal(TimeSpan.Zero, first);
        Assert.NotEqual(TimeSpan.Zero, WritePage());
    }

    /// <summary>Returns how long a page write takes while the write-ahead log is busy.</summary>
    private TimeSpan WritePage()
    {
        var began = _now;
        for (var done = 0; done < PageBytes; done += BlockBytes)
        {
            _pace.LogWritten();
            _pace.WaitForTurn(BlockBytes);
        }
        return _now - began;
    }
}
