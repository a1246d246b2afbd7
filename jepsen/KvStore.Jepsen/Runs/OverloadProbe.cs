using System.Diagnostics;
using System.Globalization;

namespace KvStore.Jepsen.Runs;

/// <summary>
/// Measures whether this machine was overloaded during a run, by the lateness of a timer and, on Linux, by the share of
/// the time in which threads waited for a CPU. The scheduler favours a sleeping thread, so the timer alone misses much.
/// </summary>
internal static class OverloadProbe
{
    private const string Pressure = "/proc/pressure/cpu";
    private const double LateShareMax = 0.1, WaitingShareMax = 0.8;
    // The tolerance exceeds the resolution of the timers of Windows.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100), Tolerance = Interval / 4;

    /// <summary>Measures until the run has ended, and ignores its exception.</summary>
    /// <returns>The evidence of overload, or null.</returns>
    public static async Task<string?> MeasureAsync(Task run)
    {
        var (start, waited, late) = (Stopwatch.GetTimestamp(), WaitingTime(), TimeSpan.Zero);
        while (!run.IsCompleted)
        {
            var asleep = Stopwatch.GetTimestamp();
            await Task.Delay(Interval);
            if (Stopwatch.GetElapsedTime(asleep) - Interval is var delay && delay > Tolerance) late += delay;
        }
        return Describe(Stopwatch.GetElapsedTime(start), late, WaitingTime() - waited);
    }

    public static string? Describe(TimeSpan elapsed, TimeSpan late, TimeSpan waiting) =>
        late > elapsed * LateShareMax ? $"the clients were stalled for {100 * late / elapsed:0}% of the time"
        : waiting > elapsed * WaitingShareMax ? $"threads waited for a CPU for {100 * waiting / elapsed:0}% of the time"
        : null;

    private static TimeSpan WaitingTime()
    {
        try
        {
            var microseconds = File.ReadLines(Pressure).First().Split('=')[^1];
            return TimeSpan.FromMicroseconds(long.Parse(microseconds, CultureInfo.InvariantCulture));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // This system does not report CPU pressure.
            return TimeSpan.Zero;
        }
    }
}
