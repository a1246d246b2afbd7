namespace KvStore.Node.Measures;

/// <summary>
/// A histogram of durations with fixed buckets. Recording takes a few nanoseconds and allocates nothing. Thread-safe.
/// </summary>
internal sealed class DurationHistogram
{
    /// <summary>
    /// The inclusive upper bounds of the buckets in seconds, from an in-memory read to the usual deadline of a call.
    /// The buckets are not cumulative, and one extra bucket counts all longer durations.
    /// </summary>
    public static readonly double[] Bounds = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1,
        0.25, 0.5, 1, 2.5, 5, 10];

    private static readonly long[] BoundTicks = [
        .. Bounds.Select(seconds => (long)Math.Round(seconds * TimeSpan.TicksPerSecond))];

    private readonly long[] _counts = new long[Bounds.Length + 1];
    private long _ticks;

    public TimeSpan Sum => new(Interlocked.Read(ref _ticks));

    /// <param name="duration">The duration. A negative value counts as zero.</param>
    /// <param name="times">The number of operations that took this long.</param>
    public void Add(TimeSpan duration, int times = 1)
    {
        var ticks = Math.Max(0, duration.Ticks);
        var place = 0;
        while (place < BoundTicks.Length && ticks > BoundTicks[place]) place++;
        Interlocked.Add(ref _counts[place], times);
        Interlocked.Add(ref _ticks, ticks * times);
    }

    /// <summary>
    /// Returns one count for each of <see cref="Bounds"/>, followed by the count of longer durations.
    /// </summary>
    public long[] Read()
    {
        var counts = new long[_counts.Length];
        for (var i = 0; i < counts.Length; i++) counts[i] = Interlocked.Read(ref _counts[i]);
        return counts;
    }
}
