using Cronos;
using TimeZoneConverter;

namespace KvStore.Client.Internal.Recipes;

/// <summary>The occurrences of a scheduled job: either one time, or a cron expression with a time zone.</summary>
internal sealed record JobSchedule(DateTimeOffset? Once = null, string? Cron = null, string? TimeZone = null)
{
    public static CronExpression Parse(string expression)
    {
        var fields = FieldsOf(expression).Length;
        try
        {
            return CronExpression.Parse(expression, fields == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard);
        }
        catch (MissingSeedException e)
        {
            throw new KvInvalidArgumentException(
                $"'{expression}' is not a valid cron expression: H is not supported. Use a number instead.", inner: e);
        }
        catch (Exception e) when (e is CronFormatException or ArgumentException)
        {
            throw new KvInvalidArgumentException(
                $"'{expression}' is not a valid cron expression: {e.Message}", inner: e);
        }
    }

    /// <summary>The first occurrence after the given time, or null if there is none.</summary>
    public DateTimeOffset? After(DateTimeOffset time) => Cron is null
        ? Once > time ? Once : null
        : NextOfCron(time.UtcTicks) is { } next ? new DateTimeOffset(ClockChange.ToUtc(next)) : null;

    /// <summary>
    /// Returns the latest occurrence between <paramref name="first"/> and <paramref name="end"/>, both inclusive.
    /// </summary>
    /// <remarks>
    /// This is a binary search with <see cref="After"/>. Cronos can also search backwards, but for an occurrence in the
    /// hour that daylight saving time skips, the two directions return different times, so the job would run twice.
    /// </remarks>
    public DateTimeOffset Latest(DateTimeOffset first, DateTimeOffset end)
    {
        var latest = first;
        while (After(latest) is { } next && next <= end)
        {
            latest = next;
            var middle = latest + ((end - latest) / 2);
            if (After(middle) is { } later && later <= end) latest = later;
            else end = middle;
        }
        return latest;
    }

    /// <summary>
    /// Returns the id that the other kind of operating system has for a time zone. .NET converts between IANA and
    /// Windows ids only with ICU, which the server and many containers do not load.
    /// </summary>
    private static string? OtherId(string id) =>
        TZConvert.TryIanaToWindows(id, out var other) || TZConvert.TryWindowsToIana(id, out other) ? other : null;

    /// <summary>
    /// Follows the rules of Cronos for clock changes. A skipped local time occurs at the change. A repeated local time
    /// occurs once, unless the expression <see cref="HasInterval"/>. Cronos itself only matches local times, because in
    /// some zones it returns times that are not later than the given one (see <see cref="ClockChange"/>).
    /// </summary>
    private long? NextOfCron(long utc)
    {
        var (cron, zone) = (Parse(Cron!), Zone());
        var change = ClockChange.Near(utc, zone);
        var next = NextLocal(change.LatestLocal(utc)) is { } local
            ? ClockChange.Near(local, zone).FirstUtc(local) : (long?)null;
        if (change.Repeated > 0 && HasInterval(Cron!)
            && NextLocal(Math.Max(utc, change.At - 1) + change.After) - change.After is { } again
            && again < change.At + change.Repeated && !(next < again))
            next = again;
        // The callers' loops rely on this progress, whatever the rules of the zone are.
        return next <= utc
            ? throw new KvPreconditionFailedException($"The rules of the time zone '{TimeZone}' are inconsistent.")
            : next;

        long? NextLocal(long after) => cron.GetNextOccurrence(ClockChange.ToUtc(after))?.Ticks;
    }

    /// <summary>Whether the seconds, minutes or hours are a wildcard, a range or have a step.</summary>
    private static bool HasInterval(string expression) => FieldsOf(expression) switch
    {
        [var macro] => macro.ToUpperInvariant() is "@EVERY_SECOND" or "@EVERY_MINUTE" or "@HOURLY",
        var fields => fields.SkipLast(3).Any(field => field.AsSpan().IndexOfAny("*?-/") >= 0),
    };

    private static string[] FieldsOf(string expression) =>
        expression.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);

    private TimeZoneInfo Zone() => TimeZone is null ? TimeZoneInfo.Utc
        : TimeZoneInfo.TryFindSystemTimeZoneById(TimeZone, out var zone)
            || (OtherId(TimeZone) is { } other && TimeZoneInfo.TryFindSystemTimeZoneById(other, out zone)) ? zone
        : throw new KvInvalidArgumentException($"The time zone '{TimeZone}' is not installed on this machine. Use an "
            + "id such as Europe/Berlin, or install the package tzdata.");
}
