using Cronos;
using KvStore.Client.Recipes;

namespace KvStore.Client.Internal.Recipes;

/// <summary>A parsed cron expression, which matches local times and knows nothing about time zones.</summary>
internal sealed class CronPattern
{
    /// <summary>Cronos parses lists recursively, so a very long expression could overflow the stack.</summary>
    private const int LengthMax = 2000;

    /// <summary>
    /// Ends a stored expression that has <see cref="KvDayMatch.Either"/>. Releases up to 0.7.0 would drop a new member
    /// of the stored job, and thereby change its meaning for good. They keep this text and find it invalid, so
    /// their workers never compute a wrong occurrence. They may start an attempt, but cannot complete it.
    /// </summary>
    private const string EitherDay = " (either day)";

    private static readonly Index DayOfMonth = ^3, DayOfWeek = ^1;

    private readonly CronExpression[] _alternatives;

    /// <exception cref="KvInvalidArgumentException">The expression is invalid.</exception>
    public CronPattern(string expression, KvDayMatch? dayMatch = null)
    {
        if (expression.Length > LengthMax)
            throw new KvInvalidArgumentException(
                $"The cron expression has {expression.Length} characters; the limit is {LengthMax}.");
        var fields = FieldsOf(expression);
        var format = fields.Length == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard;
        _alternatives = [Parse(expression, format)];
        if (dayMatch == KvDayMatch.Either && RestrictsBothDays(expression))
            _alternatives = [Parse(Without(DayOfWeek), format), Parse(Without(DayOfMonth), format)];
        HasInterval = fields is [var macro]
            ? macro.ToUpperInvariant() is "@EVERY_SECOND" or "@EVERY_MINUTE" or "@HOURLY"
            : fields.SkipLast(3).Any(field => field.AsSpan().IndexOfAny("*?-/") >= 0);

        string Without(Index day) =>
            string.Join(' ', fields.Select((field, index) => index == day.GetOffset(fields.Length) ? "*" : field));
    }

    /// <summary>Whether the seconds, minutes or hours are a wildcard, a range or have a step.</summary>
    public bool HasInterval { get; }

    /// <summary>Whether the meaning of an expression depends on <see cref="KvDayMatch"/>.</summary>
    public static bool RestrictsBothDays(string expression) => FieldsOf(expression) is { Length: >= 5 } fields
        && !IsWildcard(fields[DayOfMonth]) && !IsWildcard(fields[DayOfWeek]);

    /// <summary>
    /// Returns the first five fields if the expression looks like one of AWS, or else null. AWS has six fields that
    /// begin with the minutes and end with the year, and requires '?' in one day field. Its day of the week is our
    /// month, where '?' is unusual. Its day of the month is our hours, where '?' is unusual too.
    /// </summary>
    public static string? FindAwsFields(string expression) =>
        FieldsOf(expression) is [_, _, var dayOfMonth, _, var dayOfWeek, "*"] fields
        && (dayOfMonth == "?" || dayOfWeek == "?") ? string.Join(' ', fields[..5]) : null;

    /// <summary>
    /// Whether the expression looks like one of Quartz and gives a day of the week as a number. Quartz has six fields
    /// with '?' in one day field, and counts from 1 for Sunday.
    /// </summary>
    public static bool HasQuartzWeekdays(string expression) => FieldsOf(expression) is [_, _, _, "?", _, var dayOfWeek]
        && dayOfWeek.Split(',', '-').Where(day => day is [>= '0' and <= '9', ..]).ToList() is { Count: > 0 } numbers
        && !numbers.Exists(day => day[0] == '0');

    public static string ToStored(string expression, KvDayMatch? dayMatch) =>
        dayMatch == KvDayMatch.Either && RestrictsBothDays(expression) ? expression + EitherDay : expression;

    /// <returns>The expression, and its rule for days unless that makes no difference.</returns>
    public static (string Expression, KvDayMatch? DayMatch) FromStored(string stored) =>
        stored.EndsWith(EitherDay, StringComparison.Ordinal) ? (stored[..^EitherDay.Length], KvDayMatch.Either)
            : (stored, RestrictsBothDays(stored) ? KvDayMatch.Both : null);

    /// <summary>Returns the first matching local time after the given one, or null. Both are ticks.</summary>
    public long? After(long local) =>
        _alternatives.Min(cron => cron.GetNextOccurrence(ClockChange.ToUtc(local))?.Ticks);

    private static bool IsWildcard(string field) => field is "*" or "?" or "*/1" or "?/1";

    private static string[] FieldsOf(string expression) =>
        expression.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);

    private static CronExpression Parse(string expression, CronFormat format)
    {
        try
        {
            return CronExpression.Parse(expression, format);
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
}
