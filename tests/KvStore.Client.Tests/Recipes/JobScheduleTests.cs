using KvStore.Client.Internal.Recipes;
using KvStore.Client.Recipes;

namespace KvStore.Client.Tests.Recipes;

public sealed class JobScheduleTests
{
    private static readonly string[] Expressions =
    [
        "30 1 * * *", "0 2 * * *", "15,45 1,2 * * *", "0 0 * * *", "*/20 * * * *", "30 1-2 * * *", "10 0/2 * * *",
        "5-6 30 1,2 * * *", "@hourly", "@daily", "30 2 1 * *",
    ];

    /// <summary>Dublin skips 01:00 to 02:00 on 28 March 2027, and repeats that hour on 31 October.</summary>
    [Theory]
    [InlineData("Europe/Dublin", "30 1 * * *", "2027-03-27T01:30Z", "2027-03-28T01:00Z")]
    [InlineData("Europe/Dublin", "30 1 * * *", "2027-03-28T01:00Z", "2027-03-29T00:30Z")]
    [InlineData("Europe/Dublin", "30 1 * * *", "2027-10-31T00:00Z", "2027-10-31T00:30Z")]
    [InlineData("Europe/Dublin", "30 1 * * *", "2027-10-31T00:30Z", "2027-11-01T01:30Z")]
    [InlineData("Europe/Dublin", "*/20 * * * *", "2027-10-31T00:40Z", "2027-10-31T01:00Z")]
    [InlineData("Africa/Casablanca", "30 2 * * *", "2024-04-13T02:30Z", "2024-04-14T02:00Z")]
    [InlineData("Africa/Casablanca", "*/20 * * * *", "2024-03-10T01:40Z", "2024-03-10T02:00Z")]
    public void Negative_daylight_saving_time_has_the_usual_occurrences(string zone, string cron, DateTimeOffset after,
        DateTimeOffset next) => Assert.Equal(next, new JobSchedule(Cron: cron, TimeZone: zone).After(after));

    /// <summary>Cronos is right in the reference zone, whose clocks equal those of the tested zone.</summary>
    [Theory]
    [InlineData("Europe/Dublin", "Europe/London")]
    [InlineData("Europe/Berlin", "Europe/Berlin")]
    [InlineData("America/New_York", "America/New_York")]
    [InlineData("Australia/Sydney", "Australia/Sydney")]
    public void Occurrences_around_clock_changes_are_those_of_Cronos(string zone, string reference)
    {
        var rules = TimeZoneInfo.FindSystemTimeZoneById(reference);
        foreach (var cron in Expressions)
            foreach (var time in TimesAroundChanges(rules))
                Assert.Equal((cron, time, JobSchedule.Parse(cron).GetNextOccurrence(time, rules)),
                    (cron, time, new JobSchedule(Cron: cron, TimeZone: zone).After(time)));
    }

    [Fact]
    public void A_frequent_job_keeps_its_pace_through_every_clock_change()
    {
        foreach (var zone in TimeZoneInfo.GetSystemTimeZones())
            foreach (var time in TimesAroundChanges(zone))
                Assert.Equal((zone.Id, time.AddMinutes(15 - (time.Minute % 15))),
                    (zone.Id, new JobSchedule(Cron: "*/15 * * * *", TimeZone: zone.Id).After(time)));
    }

    [Theory]
    [InlineData(KvMissedRuns.RunLatest)]
    [InlineData(KvMissedRuns.Skip)]
    public void Many_earlier_schedules_need_no_deep_stack(KvMissedRuns policy)
    {
        var start = DateTimeOffset.UnixEpoch;
        var (last, now) = (start.AddSeconds(5000), start.AddDays(1));
        var job = new ScheduledJob(new(Once: last), [], policy, TimeSpan.FromMinutes(1), 1, TimeSpan.Zero)
        {
            Due = start,
            Earlier = [.. Enumerable.Range(0, 5000).Select(second => start.AddSeconds(second))
                .Select(time => new EarlierSchedule(new(Once: time), time, time.AddSeconds(1)))],
        };
        var thread = new Thread(() => job = job.WithoutMissedRuns(now), maxStackSize: 256 << 10);
        thread.Start();
        thread.Join();
        Assert.Equal(policy == KvMissedRuns.Skip ? null : last, job?.Due);
    }

    private static IEnumerable<DateTimeOffset> TimesAroundChanges(TimeZoneInfo zone) =>
        from hour in Enumerable.Range(0, 365 * 12).Select(step => new DateTimeOffset(2027, 1, 1, 0, 0, 0, default)
            .AddHours(2 * step))
        where zone.GetUtcOffset(hour) != zone.GetUtcOffset(hour.AddHours(2))
        from step in Enumerable.Range(-18, 48)
        select hour.AddMinutes(10 * step);
}
