namespace KvStore.Raft;

/// <summary>
/// A reading, in nanoseconds, of a monotonic clock that keeps running while the process or machine is suspended
/// (CLOCK_BOOTTIME). Readings from different nodes are not comparable.
/// </summary>
public readonly record struct MonotonicTime(long Nanoseconds) : IComparable<MonotonicTime>
{
    public int CompareTo(MonotonicTime other) => Nanoseconds.CompareTo(other.Nanoseconds);
    public static bool operator <(MonotonicTime a, MonotonicTime b) => a.Nanoseconds < b.Nanoseconds;
    public static bool operator >(MonotonicTime a, MonotonicTime b) => a.Nanoseconds > b.Nanoseconds;
    public static bool operator <=(MonotonicTime a, MonotonicTime b) => a.Nanoseconds <= b.Nanoseconds;
    public static bool operator >=(MonotonicTime a, MonotonicTime b) => a.Nanoseconds >= b.Nanoseconds;
    public static MonotonicTime operator +(MonotonicTime a, TimeSpan d) => new(a.Nanoseconds + d.Ticks * 100);
    public static TimeSpan operator -(MonotonicTime a, MonotonicTime b) =>
        TimeSpan.FromTicks((a.Nanoseconds - b.Nanoseconds) / 100);
}
