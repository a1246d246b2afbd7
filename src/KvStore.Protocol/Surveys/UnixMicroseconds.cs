namespace KvStore.Protocol.Surveys;

/// <summary>Converts the fields named <c>unix_time_us</c>.</summary>
internal static class UnixMicroseconds
{
    public static long Of(DateTimeOffset time) =>
        (time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    public static DateTimeOffset ToTime(long microseconds) =>
        DateTimeOffset.UnixEpoch.AddTicks(microseconds * TimeSpan.TicksPerMicrosecond);
}
