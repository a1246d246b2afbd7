namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// A change of a time zone's UTC offset. It is found only by asking for the offsets of UTC times, because
/// <see cref="TimeZoneInfo"/> misjudges which local times are skipped or repeated if a zone's daylight saving time is
/// negative, as that of Europe/Dublin is. All values are ticks.
/// </summary>
/// <param name="At">The first UTC time with the new offset.</param>
/// <param name="Before">The old offset.</param>
/// <param name="After">The new offset, which equals the old one if there is no change.</param>
internal readonly record struct ClockChange(long At, long Before, long After)
{
    /// <summary>The length of the local times that occur twice, or a value up to 0 if none do.</summary>
    public long Repeated => Before - After;

    /// <summary>Finds the change within a day of a time, which may therefore be either local or UTC.</summary>
    public static ClockChange Near(long time, TimeZoneInfo zone)
    {
        var (early, late) = (time - TimeSpan.TicksPerDay, time + TimeSpan.TicksPerDay);
        var (before, after) = (OffsetAt(early), OffsetAt(late));
        while (before != after && late - early > 1)
        {
            var middle = early + ((late - early) / 2);
            if (OffsetAt(middle) == before) early = middle;
            else late = middle;
        }
        // The rules of TimeZoneInfo can end a fraction of a second before the change.
        var seconds = (late + TimeSpan.TicksPerSecond - 1) / TimeSpan.TicksPerSecond;
        return new(seconds * TimeSpan.TicksPerSecond, before, after);

        long OffsetAt(long utc) => zone.GetUtcOffset(ToUtc(utc)).Ticks;
    }

    /// <summary>Converts ticks to a UTC time, which is clamped to the supported range.</summary>
    public static DateTime ToUtc(long ticks) => new(Math.Clamp(ticks, 0, DateTime.MaxValue.Ticks), DateTimeKind.Utc);

    /// <summary>Returns the latest local time that the clocks have shown up to a UTC time.</summary>
    public long LatestLocal(long utc) => utc < At ? utc + Before : Math.Max(utc + After, At + Before - 1);

    /// <summary>Returns the first UTC time at which the clocks reach or pass a local time.</summary>
    public long FirstUtc(long local) => local - Before < At ? local - Before : Math.Max(local - After, At);
}
