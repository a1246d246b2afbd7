namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Determines whether the cluster may split an interval of keys into several ranges. That depends on the keyspace's
/// sharding mode, and on the prefixes inside which an operator has allowed splits (spread prefixes).
/// </summary>
internal static class ColocationUnits
{
    private const byte Separator = (byte)'/';

    /// <summary>
    /// Returns the reason why the cluster may split the interval, or null if neither the sharding mode nor a spread
    /// prefix allows it.
    /// </summary>
    /// <param name="ranges">The ranges of the interval's keyspace.</param>
    /// <param name="interval">An interval that is not empty.</param>
    public static string? WhyDivisible(ReadOnlySpan<RangeRoute> ranges, KvRange interval)
    {
        if (interval == KvRange.Single(interval.Start)) return null;
        foreach (var range in ranges)
        {
            if (range.IsShardedAnywhere) return $"the keyspace '{range.Keyspace}' is sharded anywhere";
            foreach (var prefix in range.SpreadPrefixes)
            {
                if (Divides(prefix, interval)) return $"the prefix {FailureTranslation.Show(prefix.Span)} is spread";
            }
        }
        return null;
    }

    /// <summary>
    /// Whether a split inside the prefix could divide the interval. That is the case if the interval overlaps the
    /// prefix, unless all its keys also share the next '/'-separated segment after the prefix.
    /// </summary>
    private static bool Divides(KvBytes prefix, KvRange interval)
    {
        if (KeyIntervals.Overlap(interval, KvRange.Prefix(prefix)) is null) return false;
        var start = interval.Start.Memory;
        if (!start.Span.StartsWith(prefix.Span)) return true;
        var separator = start.Span[prefix.Length..].IndexOf(Separator);
        return separator < 0
            || KeyIntervals.Behind(interval, KvRange.Prefix(start[..(prefix.Length + separator + 1)]).End) is not null;
    }
}
