using System.Globalization;
using KvStore.Client.Internal.Recipes;

namespace KvStore.Client.Recipes;

/// <summary>When a job of a <see cref="KvScheduler"/> runs, and how it is retried.</summary>
public sealed record KvSchedule
{
    private const int PayloadBytesMax = 64 << 10, RunsShown = 3;

    private readonly DateTimeOffset? _once;
    private readonly string? _cron;

    private KvSchedule(DateTimeOffset? once, string? cron) => (_once, _cron) = (once, cron);

    /// <summary>
    /// The IANA or Windows id of the cron expression's time zone, such as <c>Europe/Berlin</c>, or null for UTC. The
    /// rules come from the package NodaTime, so the machine needs no time zone data.
    /// </summary>
    public string? TimeZone { get; init; }

    /// <summary>
    /// The rule for a cron expression that restricts both the day of the month and the day of the week. Dialects
    /// differ, so such an expression is refused without this option, unless the job is already stored with it.
    /// </summary>
    public KvDayMatch? DayMatch { get; init; }

    /// <summary>The policy for missed occurrences. The default is <see cref="KvMissedRuns.RunLatest"/>.</summary>
    public KvMissedRuns MissedRuns { get; init; }

    /// <summary>How late an occurrence may start under <see cref="KvMissedRuns.Skip"/>. The default is 1 min.</summary>
    public TimeSpan MissedAfter { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>How often an occurrence is attempted before it is recorded as failed. The default is 5.</summary>
    public int MaxAttempts { get; init; } = 5;

    /// <summary>
    /// The delay before the second attempt. It doubles with each further attempt, up to one day. The default is 10 s.
    /// </summary>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromSeconds(10);

    internal JobSchedule Times => new(_once, _cron is null ? null : CronPattern.ToStored(_cron, DayMatch), TimeZone);

    /// <summary>Runs the job once, at or after the given time.</summary>
    public static KvSchedule Once(DateTimeOffset time) => new(time.ToUniversalTime(), cron: null);

    /// <summary>Runs the job at the times of a cron expression.</summary>
    /// <param name="expression">Five fields, or six with seconds first, or a macro such as <c>@daily</c>. The limit
    /// is 2,000 characters. The scheduler refuses a new expression that AWS or Quartz would read differently.</param>
    /// <param name="timeZone">The zone whose id becomes <see cref="TimeZone"/>, or null for UTC. Its own rules are not
    /// used.</param>
    /// <exception cref="KvInvalidArgumentException">The expression is invalid.</exception>
    public static KvSchedule Cron(string expression, TimeZoneInfo? timeZone = null)
    {
        ArgumentNullException.ThrowIfNull(expression);
        _ = new CronPattern(expression);
        return new(once: null, expression) { TimeZone = timeZone?.Id };
    }

    /// <summary>Explains how the expression's meaning differs between dialects, or returns null.</summary>
    /// <param name="job">The job's name.</param>
    /// <param name="option">The name of <see cref="DayMatch"/> in the caller's API.</param>
    internal string? FindAmbiguity(string job, string option) =>
        FindAwsFields(job) ?? FindQuartzWeekdays(job) ?? FindMissingDayMatch(job, option);

    /// <summary>Returns a warning if a stored job may run at other times than its author expects, or null.</summary>
    /// <param name="job">The job's name.</param>
    /// <param name="option">The name of <see cref="DayMatch"/> in the caller's API.</param>
    /// <param name="now">The time after which the warning lists occurrences.</param>
    internal string? FindWarning(string job, string option, DateTimeOffset now) =>
        FindAmbiguity(job, option) is { } ambiguity
            ? $"{ambiguity} Its next runs are at {DescribeRunsAfter(now)}." : null;

    /// <summary>Returns the next few occurrences of the schedule, with which its author can check it.</summary>
    private IEnumerable<DateTimeOffset> RunsAfter(DateTimeOffset time)
    {
        for (var shown = 0; shown < RunsShown && Times.After(time) is { } next; shown++) yield return time = next;
    }

    private string DescribeRunsAfter(DateTimeOffset time) => string.Join(", ", RunsAfter(time)
        .Select(run => run.ToUniversalTime().ToString("u", CultureInfo.InvariantCulture)).DefaultIfEmpty("no time"));

    private string? FindAwsFields(string job) => _cron is null || CronPattern.FindAwsFields(_cron) is not { } five
        ? null
        : $"Job '{job}' has the expression '{_cron}', whose six fields begin with the seconds, whereas those of AWS "
            + $"begin with the minutes. For AWS's meaning, omit the year, as in '{five}', and number the days of the "
            + "week from 0 for Sunday. For seconds, replace '?' with '*'.";

    private string? FindQuartzWeekdays(string job) => _cron is null || !CronPattern.HasQuartzWeekdays(_cron) ? null
        : $"Job '{job}' has the expression '{_cron}', in which day 1 of the week is Monday, whereas it is Sunday in "
            + "Quartz. Name the days, as in 'MON', or replace '?' with '*' to count from Monday.";

    private string? FindMissingDayMatch(string job, string option) =>
        DayMatch is not null || _cron is null || !CronPattern.RestrictsBothDays(_cron) ? null
            : $"Job '{job}' restricts both day fields in '{_cron}'. Set {option} to \"either\" if one of them must "
                + "match, as in crontab and Kubernetes, or to \"both\" if both must match.";

    internal void Validate(KvBytes payload)
    {
        if (payload.Length > PayloadBytesMax)
            throw new KvInvalidArgumentException(
                $"The payload has {payload.Length} bytes; the limit is {PayloadBytesMax}.");
        if (MaxAttempts < 1)
            throw new KvInvalidArgumentException($"{nameof(MaxAttempts)} is {MaxAttempts}; it must be at least 1.");
        if (RetryDelay < TimeSpan.Zero || MissedAfter <= TimeSpan.Zero)
            throw new KvInvalidArgumentException(
                $"{nameof(RetryDelay)} must not be negative, and {nameof(MissedAfter)} must be positive.");
        if (!Enum.IsDefined(MissedRuns))
            throw new KvInvalidArgumentException($"{MissedRuns} is not a valid value of {nameof(MissedRuns)}.");
        if (DayMatch is { } dayMatch && !Enum.IsDefined(dayMatch))
            throw new KvInvalidArgumentException($"{dayMatch} is not a valid value of {nameof(DayMatch)}.");
        if (_cron is null && (TimeZone is not null || DayMatch is not null))
            throw new KvInvalidArgumentException(
                $"{nameof(TimeZone)} and {nameof(DayMatch)} apply only to a cron expression, not to a one-off job.");
        if (Times.FindError() is { } error) throw new KvInvalidArgumentException(error);
    }
}
