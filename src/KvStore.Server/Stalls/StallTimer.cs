namespace KvStore.Server.Stalls;

/// <summary>
/// Measures one iteration or one sleep on the calling thread. It normally costs two readings of the clock, because it
/// reuses a recent reading of the thread's counters.
/// </summary>
internal readonly ref struct StallTimer
{
    /// <summary>
    /// The maximum age of a reused reading, which also bounds the error in the time attributed to a cause.
    /// </summary>
    private static readonly TimeSpan ReadingAgeMax = TimeSpan.FromMilliseconds(10);

    [ThreadStatic] private static (TimeProvider? Clock, long Timestamp, ThreadUsage Usage) _reading;

    private readonly TimeProvider _clock;
    private readonly long _start;
    private readonly ThreadUsage _usage;

    public StallTimer(TimeProvider clock)
    {
        (_clock, _start) = (clock, clock.GetTimestamp());
        ref var reading = ref _reading;
        if (reading.Clock != clock || clock.GetElapsedTime(reading.Timestamp, _start) > ReadingAgeMax)
            reading = (clock, _start, ThreadUsage.Read());
        _usage = reading.Usage;
    }

    public TimeSpan Elapsed => _clock.GetElapsedTime(_start);

    public ThreadUsage ReadUsage() => ThreadUsage.Read().Since(_usage);
}
