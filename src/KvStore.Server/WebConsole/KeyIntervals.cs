namespace KvStore.Server.WebConsole;

/// <summary>Arithmetic on intervals of keys. An empty end is the end of the keyspace.</summary>
internal static class KeyIntervals
{
    public static (byte[] Start, byte[] End) OfPrefix(ReadOnlySpan<byte> prefix)
    {
        var end = prefix.TrimEnd((byte)0xFF).ToArray();
        if (end.Length > 0) end[^1]++;
        return (prefix.ToArray(), end);
    }

    /// <summary>Returns the non-empty parts of the intervals that lie within the bounds.</summary>
    public static IEnumerable<(byte[] Start, byte[] End)> Within(
        this IEnumerable<(byte[] Start, byte[] End)> intervals, (byte[] Start, byte[] End) bounds) =>
        from interval in intervals
        let start = IsBefore(interval.Start, bounds.Start) ? bounds.Start : interval.Start
        let end = interval.End.Length == 0 || (bounds.End.Length > 0 && IsBefore(bounds.End, interval.End))
            ? bounds.End : interval.End
        where end.Length == 0 || IsBefore(start, end)
        select (start, end);

    private static bool IsBefore(byte[] key, byte[] other) => key.AsSpan().SequenceCompareTo(other) < 0;
}
