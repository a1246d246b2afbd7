using System.Diagnostics.Metrics;
using System.Globalization;
using System.Text.Json;
using KvStore.Node.Measures;
using KvStore.Node.Workers;
using KvStore.Raft;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Stalls;

/// <summary>
/// Counts and logs the stalls of a node. It has no thread or timer: workers time their own iterations, and the ticks of
/// the replica loops reveal a pause of the whole process. A stall is therefore reported when it is over. Thread-safe.
/// </summary>
/// <param name="clock">Real time, even if the node runs on a skewed clock.</param>
/// <param name="logger">Receives the reports.</param>
internal sealed class StallMonitor(TimeProvider clock, ILogger logger)
{
    public static readonly TimeSpan Threshold = TimeSpan.FromMilliseconds(100);

    /// <summary>For this time after a logged stall, only a stall that is at least twice as long is logged.</summary>
    public static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(1);

    private static readonly StallCause[] Causes = Enum.GetValues<StallCause>();

    private readonly Lock _lock = new();
    private readonly long[] _counts = new long[Causes.Length];
    private readonly TimeSpan[] _times = new TimeSpan[Causes.Length];
    private (long End, TimeSpan Duration)? _lastStall;
    private (long Timestamp, TimeSpan Duration)? _lastLogged;
    private long _withheld;
    // Guarded by _lock. The recent periods in which threads could not run, by the time since the clock's origin.
    private readonly SlowSyncs _pauses = new();

    /// <summary>Receives the description and the duration of every counted stall, logged or not.</summary>
    public Action<string, TimeSpan>? Counted { get; init; }

    /// <summary>
    /// Returns how long an idle worker has been due without running. The first thread that resumes after a pause of
    /// the process would otherwise blame its own work, such as a sync.
    /// </summary>
    public Func<TimeSpan> Overdue { get; set; } = static () => TimeSpan.Zero;

    public StallTimer StartTimer() => new(clock);

    public void IterationEnded(IWorker worker, in StallTimer timer)
    {
        if (timer.Elapsed is var elapsed && elapsed <= Threshold) return;
        var overdue = Overdue();
        Report(Stall.OfIteration(worker, elapsed, timer.ReadUsage(), overdue > Threshold ? overdue : TimeSpan.Zero));
    }

    public void SleepEnded(IWorker worker, in StallTimer timer, TimeSpan planned)
    {
        if (timer.Elapsed - planned is var delay && delay > Threshold)
            Report(Stall.OfLateTimer(worker, delay, timer.ReadUsage()));
    }

    /// <summary>
    /// Counts a stall that has just ended, unless another worker has already reported the same period.
    /// </summary>
    public void Report(Stall stall)
    {
        var parts = stall.Parts.ToList();
        long withheld;
        bool isLogged;
        lock (_lock)
        {
            var now = clock.GetTimestamp();
            _pauses.Begin(TimeOf(now) + -stall.Paused);
            _pauses.End(TimeOf(now));
            // Stalls that end this close together overlap, so they count as one unless the later stall is much longer.
            if (_lastStall is { } last && clock.GetElapsedTime(last.End, now) <= Threshold
                && stall.Duration <= last.Duration + Threshold)
                return;
            _lastStall = (now, stall.Duration);
            _counts[(int)parts[0].Cause]++;
            foreach (var (cause, time) in parts) _times[(int)cause] += time;
            isLogged = TryReserveLogLine(stall.Duration, now, out withheld);
        }
        var times = parts.Where(part => Milliseconds(part.Time) > 0).Select(
            part => string.Create(CultureInfo.InvariantCulture, $"{NameOf(part.Cause)} {Milliseconds(part.Time)}"));
        var (total, causes) = (Milliseconds(stall.Duration), string.Join(", ", times));
        Counted?.Invoke($"The worker {stall.Worker} was busy or blocked for {total} ms: {causes}", stall.Duration);
        if (isLogged) ServerLogMessages.Stalled(logger, stall.Worker, total, causes, withheld);
    }

    /// <summary>
    /// Whether a pause of the process explains the slowest operation of a period. A late timer shows a pause only from
    /// its due time on, so the operation may have taken up to <see cref="Threshold"/> longer.
    /// </summary>
    /// <param name="age">The time since the end of the period.</param>
    /// <param name="length">The length of the period.</param>
    /// <param name="longest">The duration of the slowest operation.</param>
    public bool Explains(TimeSpan age, TimeSpan length, TimeSpan longest)
    {
        lock (_lock)
        {
            var now = TimeOf(clock.GetTimestamp());
            return _pauses.Read(now).Exists(pause => now - pause.Begin > age && now - pause.End < age + length
                && longest <= pause.Longest + Threshold);
        }
    }

    public IEnumerable<Measurement<long>> MeasureCounts()
    {
        lock (_lock) return [.. Causes.Select(cause => new Measurement<long>(_counts[(int)cause], LabelOf(cause)))];
    }

    public IEnumerable<Measurement<double>> MeasureSeconds()
    {
        lock (_lock)
            return [.. Causes.Zip(_times, (cause, time) => new Measurement<double>(time.TotalSeconds, LabelOf(cause)))];
    }

    private MonotonicTime TimeOf(long timestamp) => new MonotonicTime(0) + clock.GetElapsedTime(0, timestamp);

    private bool TryReserveLogLine(TimeSpan duration, long now, out long withheld)
    {
        withheld = _withheld;
        if (_lastLogged is { } last && clock.GetElapsedTime(last.Timestamp, now) < LogInterval
            && duration < 2 * last.Duration)
        {
            _withheld++;
            return false;
        }
        (_lastLogged, _withheld) = ((now, duration), 0);
        return true;
    }

    private static KeyValuePair<string, object?> LabelOf(StallCause cause) => new("cause", NameOf(cause));

    private static string NameOf(StallCause cause) => JsonNamingPolicy.SnakeCaseLower.ConvertName(cause.ToString());

    private static long Milliseconds(TimeSpan time) => (long)Math.Round(time.TotalMilliseconds);
}
