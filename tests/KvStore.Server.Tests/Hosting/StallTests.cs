using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Server.Stalls;
using KvStore.Server.Workers;
using KvStore.Storage.FileSystem;

namespace KvStore.Server.Tests.Hosting;

public sealed class StallTests
{
    private readonly SteppedClock _clock = new();
    private readonly LineLog _log = new();
    private readonly List<string> _events = [];
    private readonly StallMonitor _monitor;

    public StallTests() => _monitor = new StallMonitor(_clock, _log) { Counted = (text, _) => _events.Add(text) };

    [Fact]
    public void The_time_of_a_stall_is_divided_among_its_causes()
    {
        Assert.Equal("GarbageCollection 700, Apply 100",
            Turn(WorkerRole.Apply, new() { GarbageCollection = Ms(700), UserCpu = Ms(800) }));
        Assert.Equal("Disk 600, CpuWait 200", Turn(WorkerRole.Log, new() { Disk = Ms(500), CpuWait = Ms(200) }));
        Assert.Equal("PageFault 750, Apply 50",
            Turn(WorkerRole.Apply, new() { SystemCpu = Ms(750), UserCpu = Ms(50), MinorFaults = 1 }));
        Assert.Equal("PageFault 800", Turn(WorkerRole.Apply, new() { SystemCpu = Ms(10), MajorFaults = 3 }));
        Assert.Equal("Lock 770, Cpu 30", Turn(WorkerRole.Replication, new() { SystemCpu = Ms(10), UserCpu = Ms(20) }));
        Assert.Equal("Suspended 790, GarbageCollection 10",
            Show(Stall.OfLateTimer(new Worker(), Ms(800), new() { GarbageCollection = Ms(10) })));

        static string Turn(WorkerRole role, ThreadUsage usage) =>
            Show(Stall.OfIteration(new Worker { Role = role }, Ms(800), usage));

        static string Show(Stall stall) =>
            string.Join(", ", stall.Parts.Select(part => $"{part.Cause} {(int)part.Time.TotalMilliseconds}"));
    }

    [Fact]
    public void A_sync_during_which_the_process_was_stopped_is_not_blamed_on_the_disk()
    {
        _monitor.Overdue = () => Ms(280);
        var timer = _monitor.StartTimer();
        _clock.Advance(Ms(300));
        _monitor.IterationEnded(new Worker { Role = WorkerRole.Log }, timer);
        _clock.Advance(Ms(5000));

        Assert.DoesNotContain("disk", CountedCauses());
        Assert.True(_monitor.Explains(age: Ms(5000), length: Ms(300), longest: Ms(300)));
        Assert.False(_monitor.Explains(age: Ms(5000), length: Ms(900), longest: Ms(900)));
        Assert.False(_monitor.Explains(age: Ms(1000), length: Ms(300), longest: Ms(300)));
    }

    [Fact]
    public void A_pause_that_several_workers_see_is_counted_once()
    {
        _clock.Advance(Ms(300));
        for (var worker = 0; worker < 3; worker++)
            _monitor.Report(Stall.OfIteration(new Worker(), Ms(300), new() { GarbageCollection = Ms(290) }));

        Assert.Equal(["garbage_collection"], CountedCauses());
        Assert.Equal(0.3, _monitor.MeasureSeconds().Sum(seconds => seconds.Value), precision: 6);
        Assert.Equal("Stall: test was busy or blocked for 300 ms: garbage_collection 290, lock 10 "
            + "(0 earlier stalls were not logged).", Assert.Single(_log.Lines));
    }

    [Fact]
    public void Repeated_stalls_are_all_counted_but_logged_once_per_minute_unless_they_double()
    {
        for (var i = 0; i < 100; i++) StallFor(200);
        Assert.Single(_log.Lines);
        Assert.Equal(Enumerable.Repeat("The worker test was busy or blocked for 200 ms: disk 200", 100), _events);
        StallFor(400);
        Assert.EndsWith("400 ms: disk 400 (99 earlier stalls were not logged).", _log.Lines[1],
            StringComparison.Ordinal);
        _clock.Advance(StallMonitor.LogInterval);
        StallFor(150);
        Assert.Equal((3, 102), (_log.Lines.Count, _monitor.MeasureCounts().Sum(count => count.Value)));

        void StallFor(int milliseconds)
        {
            _clock.Advance(Ms(milliseconds));
            _monitor.Report(Stall.OfIteration(new Worker(), Ms(milliseconds), new() { Disk = Ms(milliseconds) }));
        }
    }

    [Theory]
    [InlineData(WorkerRole.Apply, 101, 1), InlineData(WorkerRole.Replication, 101, 1)]
    [InlineData(WorkerRole.Apply, 100, 0), InlineData(WorkerRole.Background, 5000, 0)]
    public void A_long_turn_is_a_stall_if_calls_wait_for_the_worker(WorkerRole role, int milliseconds, int stalls)
    {
        using var ran = new ManualResetEventSlim();
        var host = new ThreadWorkerHost(new StoppedTime()) { Stalls = _monitor };
        host.Start(new Worker
        {
            Role = role,
            Turn = () =>
            {
                _clock.Advance(Ms(milliseconds));
                ran.Set();
                return null;
            },
        }).Wake();
        Assert.True(ran.Wait(Ms(60_000)));
        host.Stop();
        Assert.Equal((stalls, stalls), (CountedCauses().Count, _log.Lines.Count));
    }

    [Fact]
    public void A_late_timer_is_a_stall()
    {
        var host = new ThreadWorkerHost(new StoppedTime()) { Stalls = _monitor };
        host.Start(new Worker
        {
            Turn = () =>
            {
                // Make the clock jump during the worker's sleep. The first reading of the clock ends this iteration,
                // and the second marks the start of the sleep.
                _clock.JumpAfterReadings(2, TimeSpan.FromHours(1));
                return new MonotonicTime(0) + Ms(20);
            },
        }).Wake();
        _log.Await("suspended 3");
        host.Stop();
        Assert.Equal(["suspended"], CountedCauses());
    }

    [Fact]
    public void The_counters_of_a_thread_show_collections_syncs_and_CPU_time()
    {
        var path = Path.GetTempFileName();
        var before = ThreadUsage.Read();
        GC.Collect(0);
        using (var file = FileSystems.ForThisPlatform().Open(path, FileOpen.OpenExisting)) file.Sync();
        var usage = ThreadUsage.Read();
        File.Delete(path);

        Assert.True(usage.Since(before).GarbageCollection > TimeSpan.Zero);
        if (!TestPlatform.IsLinux) return;
        Assert.True(usage.Since(before).Disk > TimeSpan.Zero);
        Assert.InRange(usage.UserCpu + usage.SystemCpu, TimeSpan.FromTicks(1), Environment.CpuUsage.TotalTime);
        Assert.True(usage.MinorFaults > 0);
    }

    private List<object?> CountedCauses() =>
        [.. _monitor.MeasureCounts().SelectMany(count => Enumerable.Repeat(count.Tags[0].Value, (int)count.Value))];

    private static TimeSpan Ms(int milliseconds) => TimeSpan.FromMilliseconds(milliseconds);

    private sealed class Worker : IWorker
    {
        public string Name => "test";
        public WorkerRole Role { get; init; } = WorkerRole.Replication;
        public Func<MonotonicTime?> Turn { get; init; } = () => null;

        public MonotonicTime? Run() => Turn();
    }

    private sealed class StoppedTime : ITimeSource
    {
        public MonotonicTime Now => new(0);
    }

    /// <summary>A clock that the test advances. It is not thread-safe.</summary>
    private sealed class SteppedClock : TimeProvider
    {
        private TimeSpan _now;
        private (int Readings, TimeSpan Time) _jump;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public void Advance(TimeSpan time) => _now += time;

        public void JumpAfterReadings(int readings, TimeSpan time) => _jump = (readings, time);

        public override long GetTimestamp()
        {
            var now = _now;
            if (--_jump.Readings == 0) Advance(_jump.Time);
            return now.Ticks;
        }
    }
}
