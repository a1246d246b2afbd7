using KvStore.Raft;

namespace KvStore.Node.Time;

/// <summary>
/// Compares the wall clocks that the voters of a group have reported. Both of its bounds are shared by a majority, so a
/// minority of wrong clocks cannot lengthen the time between an upper bound and a later lower bound.
/// </summary>
/// <param name="readingAgeMax">The age from which a reading is ignored.</param>
internal sealed class MajorityClock(TimeSpan readingAgeMax)
{
    private readonly Dictionary<ReplicaId, (ulong Microseconds, MonotonicTime At)> _readings = [];

    public void Record(ReplicaId replica, ulong unixMicroseconds, MonotonicTime now) =>
        _readings[replica] = (unixMicroseconds, now);

    /// <summary>Returns the current bounds, or null if no majority of the voters has reported recently.</summary>
    public WallClockBounds? Estimate(IReadOnlyList<ReplicaId> voters, MonotonicTime now)
    {
        List<ulong> times = [];
        foreach (var voter in voters)
            if (_readings.TryGetValue(voter, out var reading) && now - reading.At < readingAgeMax)
                times.Add(reading.Microseconds + (ulong)Math.Max(0, (now - reading.At).TotalMicroseconds));

        var majority = voters.Count / 2 + 1;
        if (times.Count < majority) return null;

        times.Sort();
        var lower = times[^majority];
        return new(lower, Upper: times[majority - 1], Doubt: times.Count < voters.Count ? times[^1] - lower : 0);
    }
}

/// <summary>The wall clocks of a group's voters, in Unix microseconds.</summary>
/// <param name="Lower">The latest time that a majority has reached.</param>
/// <param name="Upper">The earliest time that a majority has not passed.</param>
/// <param name="Doubt">How far the reports of the remaining voters could raise <paramref name="Lower"/>.</param>
internal readonly record struct WallClockBounds(ulong Lower, ulong Upper, ulong Doubt);
