using System.Net;
using System.Text.Json.Nodes;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Time.Testing;

namespace KvStore.Client.Tests.RealServer;

/// <summary>Tests the time zones and day fields of cron jobs, also as other releases have stored them.</summary>
public sealed class CronJobTests(SingleNode node) : SharedNode(node)
{
    private const string Key = "scheduler/s/jobs/job";
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };
    private static readonly KvSchedule Daily = KvSchedule.Cron("30 1 * * *") with { TimeZone = "Europe/Dublin" };
    private readonly FakeTimeProvider _clock = new(new DateTimeOffset(2027, 3, 27, 0, 0, 0, TimeSpan.Zero));

    private KvScheduler Scheduler => new(Client, "s", _clock);

    [Theory]
    [InlineData(KvMissedRuns.RunAll, "27 01:30,28 01:00")]
    [InlineData(KvMissedRuns.RunLatest, "28 01:00")]
    public async Task A_time_that_Dublin_skips_runs_once(KvMissedRuns policy, string runs)
    {
        await Scheduler.ScheduleAsync("job", Daily with { MissedRuns = policy });
        _clock.Advance(TimeSpan.FromHours(36));
        Assert.Equal(runs, await RunAllAsync());
    }

    /// <summary>The other worker is an hour ahead. Releases up to 0.7.0 do not store its offset.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_occurrence_that_other_rules_have_scheduled_runs_once(bool hasOffset)
    {
        await Scheduler.ScheduleAsync("job", Daily with { TimeZone = "Etc/GMT-1" });
        await EditAsync(job =>
        {
            job["times"]!["timeZone"] = "Europe/Dublin";
            if (!hasOffset) Assert.True(job.Remove("dueOffset"));
        });
        _clock.Advance(TimeSpan.FromMinutes(30));
        Assert.Equal("27 00:30", await RunAllAsync());
        _clock.Advance(TimeSpan.FromHours(12));
        Assert.Equal("", await RunAllAsync());
    }

    [Theory]
    [InlineData(KvMissedRuns.RunAll, "timeZone", "Mars/Olympus")]
    [InlineData(KvMissedRuns.RunLatest, "timeZone", "Mars/Olympus")]
    [InlineData(KvMissedRuns.RunAll, "cron", "@fortnightly")]
    public async Task A_job_that_cannot_be_scheduled_is_reported_until_it_is_defined_again(KvMissedRuns policy,
        string member, string value)
    {
        using var log = new LineLog();
        await using var worker =
            KvClient.Create($"{Endpoint};Prefix={Prefix}", new() { Timeout = Patiently.Limit, LoggerFactory = log });
        await Scheduler.ScheduleAsync("job", Daily with { MissedRuns = policy });
        await EditAsync(job => job["times"]![member] = value);
        Assert.Contains(value, (await ListedAsync()).ScheduleError, StringComparison.Ordinal);

        _clock.Advance(TimeSpan.FromHours(2));
        Assert.Null(await new KvScheduler(worker, "s", _clock).TryTakeAsync(Long));
        Assert.Contains(log.Lines, line => line.Contains($"'{Key}' cannot be scheduled", StringComparison.Ordinal));
        Assert.True(await Scheduler.RunNowAsync("job"));
        Assert.Equal(("", 0), (await RunAllAsync(), (await ListedAsync()).Attempts));

        await Scheduler.ScheduleAsync("job", Daily with { MissedRuns = KvMissedRuns.RunAll });
        Assert.Null((await ListedAsync()).ScheduleError);
        _clock.Advance(TimeSpan.FromDays(1));
        Assert.Equal("27 01:30,28 01:00", await RunAllAsync());
    }

    [Theory]
    [InlineData(KvMissedRuns.RunLatest, 3600, 10)]
    [InlineData(KvMissedRuns.Skip, 0, 0.25)]
    public async Task The_error_of_a_worker_with_older_rules_is_listed_until_another_worker_runs_the_job(
        KvMissedRuns policy, int overdue, double delay)
    {
        var due = await Scheduler.ScheduleAsync("job", Daily with { MissedRuns = policy });
        await EditAsync(job => job["times"]!["timeZone"] = "Mars/Olympus");
        _clock.AdjustTime(due.AddSeconds(overdue));
        Assert.Equal("", await RunAllAsync());
        await EditAsync(job => job["times"]!["timeZone"] = "Europe/Dublin");
        Assert.Contains("Mars/Olympus", (await ListedAsync()).ScheduleError, StringComparison.Ordinal);

        _clock.Advance(TimeSpan.FromSeconds(delay));
        Assert.Equal(("27 01:30", null), (await RunAllAsync(), (await ListedAsync()).ScheduleError));
    }

    [Theory]
    [InlineData(null, "", 1)]
    [InlineData(KvDayMatch.Both, "", 0)]
    [InlineData(KvDayMatch.Either, "01 00:00,02 00:00,09 00:00,15 00:00", 0)]
    public async Task Both_day_fields_must_match_unless_the_job_accepts_either(KvDayMatch? dayMatch, string runs,
        int warnings)
    {
        using var log = new LineLog();
        await using var client =
            KvClient.Create($"{Endpoint};Prefix={Prefix}", new() { Timeout = Patiently.Limit, LoggerFactory = log });
        await Patiently.UntilAsync(async () => (await Root.Cluster.MapAsync()).ClusterVersion >= 8, "upgraded");
        var scheduler = new KvScheduler(client, "s", _clock);
        var schedule = KvSchedule.Cron("0 0 1,15 * 5") with { DayMatch = dayMatch, MissedRuns = KvMissedRuns.RunAll };
        if (dayMatch is null)
        {
            // Only a job that is already stored can be defined without the choice.
            await Assert.ThrowsAsync<KvInvalidArgumentException>(() => scheduler.ScheduleAsync("job", schedule));
            await scheduler.ScheduleAsync("job", schedule with { DayMatch = KvDayMatch.Both });
        }
        await scheduler.ScheduleAsync("job", schedule);
        _clock.Advance(TimeSpan.FromDays(19));

        Assert.Equal(runs, await RunAllAsync());
        Assert.Equal(warnings, log.Lines.Count(line => line.Contains("crontab", StringComparison.Ordinal)));
        var job = await ListedAsync();
        Assert.Equal(("0 0 1,15 * 5", dayMatch ?? KvDayMatch.Both), (job.Cron, job.DayMatch));
    }

    [Fact]
    public async Task A_node_logs_and_lists_a_job_that_it_cannot_schedule_and_lets_its_workers_idle()
    {
        using var log = new LineLog();
        var own = new SingleNode { Loggers = log };
        try
        {
            await own.InitializeAsync();
            await using var client = await own.ConnectAsync();
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
            http.BaseAddress = new Uri($"{own.Endpoint}/v1/keyspaces/default/schedulers/s/");
            var past = new FakeTimeProvider(DateTimeOffset.UnixEpoch);
            await new KvScheduler(client, "s", past).ScheduleAsync("job", Daily);
            await client.PutAsync(Key, (await client.GetStringAsync(Key))!.Replace("Europe/Dublin", "Mars/Olympus"));

            using var taken = await http.PostAsync("take", new StringContent("""{"ttlMs":600000}"""));

            Assert.Equal(HttpStatusCode.NoContent, taken.StatusCode);
            Assert.Contains(log.Lines, line => line.Contains("Mars/Olympus", StringComparison.Ordinal));
            var page = JsonNode.Parse(await http.GetStringAsync("jobs"))!;
            Assert.Contains($"'Mars/Olympus' is not in release {page["tzdbVersion"]} of",
                (string?)page["items"]![0]!["scheduleError"], StringComparison.Ordinal);
            // A wait reports a job as long as its entry in the index is overdue.
            Assert.Equal(0, await client.CountAsync("scheduler/s/due/000000000000"));
        }
        finally
        {
            await own.DisposeAsync();
        }
    }

    private async Task<KvScheduledJob> ListedAsync() => await Scheduler.ListAsync().SingleAsync();

    private async Task EditAsync(Action<JsonObject> edit)
    {
        var job = JsonNode.Parse((await Client.GetStringAsync(Key))!)!.AsObject();
        edit(job);
        await Client.PutAsync(Key, job.ToJsonString());
    }

    private async Task<string> RunAllAsync()
    {
        var runs = new List<string>();
        while (runs.Count < 10 && await Scheduler.TryTakeAsync(Long) is { } run)
        {
            runs.Add($"{run.ScheduledFor:dd HH:mm}");
            await run.CompleteAsync();
        }
        return string.Join(',', runs);
    }
}
