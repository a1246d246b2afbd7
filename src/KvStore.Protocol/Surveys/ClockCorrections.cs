namespace KvStore.Protocol.Surveys;

/// <summary>Makes the wall-clock times of different nodes comparable.</summary>
internal static class ClockCorrections
{
    /// <summary>
    /// Returns the amount to add to each node's times. The reference is the median of the nodes' clocks, so the
    /// caller's clock does not matter. An offset within the measurement error is not corrected, because clock
    /// synchronization is usually more precise than this measurement.
    /// </summary>
    public static Dictionary<ulong, TimeSpan> Of(IEnumerable<(ulong Node, ClockReading Clock)> readings)
    {
        var sorted = readings.DistinctBy(each => each.Node).OrderBy(each => each.Clock.Ahead).ToList();
        if (sorted.Count == 0) return [];
        // With an even number of nodes there are two median clocks. The clock that is closer to the caller's is more
        // likely to be right.
        var (lower, upper) = (sorted[(sorted.Count - 1) / 2].Clock, sorted[sorted.Count / 2].Clock);
        var reference = lower.Ahead.Duration() <= upper.Ahead.Duration() ? lower : upper;
        return sorted.ToDictionary(each => each.Node, each =>
            reference.Ahead - each.Clock.Ahead is var behind && behind.Duration() > reference.Error + each.Clock.Error
                ? behind : TimeSpan.Zero);
    }
}
