using KvStore.Client;
using KvStore.Client.Recipes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace KvStore.Server.Tests.EndToEnd.Recipes;

[Collection(RecipeNode.Name)]
public sealed class SchedulerTests(SingleNode node) : IAsyncLifetime
{
    private static readonly DateTimeOffset Midnight = new(2030, 3, 30, 0, 0, 0, TimeSpan.Zero);
    private static readonly KvSchedule Hourly = KvSchedule.Cron("0 * * * *");
    private readonly FakeTimeProvider _clock = new(Midnight);
    private KvClient _client = null!;
    private KvScheduler _scheduler = null!;

    public async Task InitializeAsync()
    {
        _client = await node.ConnectAsync();
        _scheduler = new KvScheduler(_client, Guid.NewGuid().ToString(), _clock);
    }

    public async Task DisposeAsync() => await _client.DisposeAsync();

    [Fact]
    public async Task A_one_off_job_is_claimed_by_one_worker_when_it_is_due_and_leaves_no_keys()
    {
        await _scheduler.ScheduleAsync("mail", KvSchedule.Once(Midnight.AddTicks(1)), "to: ann");
        Assert.Null(await TryTakeAsync());
        _clock.Advance(TimeSpan.FromDays(400));
        var runs = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => TryTakeAsync()));
        var run = Assert.Single(runs.OfType<KvJobRun>());
        Assert.Equal(("mail", "to: ann", 1), (run.Job, run.Payload.ToString(), run.Attempt));
        _clock.Advance(TimeSpan.FromDays(1));
        Assert.Null(await TryTakeAsync());
        await run.CompleteAsync(async tx => await tx.IncrementAsync("a-mail/sent"));
        await Assert.ThrowsAsync<KvFencedException>(() => run.CompleteAsync());
        Assert.Equal("1", await _client.GetStringAsync("a-mail/sent"));
        Assert.Equal(0, await _client.CountAsync($"scheduler/{_scheduler.Name}/"));
    }

    [Theory]
    [InlineData("jobs/a", "{}")]
    [InlineData("jobs/a", """{"times":{}}""")]
    [InlineData("jobs/a", """{"times":{},"payload":"","earlier":[{}]}""")]
    [InlineData("due/0", "")]
    [InlineData("due/99999999999999999999/a", "")]
    [InlineData("due/00999999999999999999/a", "")]
    public async Task A_key_that_no_scheduler_has_written_is_named_in_the_error(string key, string value)
    {
        await _client.PutAsync($"scheduler/{_scheduler.Name}/{key}", value);

        var error = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => key is ['d', ..] ? TryTakeAsync() : (Task)_scheduler.PauseAsync("a"));
        Assert.Contains($"{key}' was not written by a scheduler", error.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// In Berlin, daylight saving time skips 02:30 on 31 March 2030, and makes 02:30 occur twice on 27 October 2030.
    /// </summary>
    [Theory]
    [InlineData("30 2 * * *", "2030-03-31T05:00Z", "2030-03-31T01:00Z")]
    [InlineData("30 2 * * *", "2030-10-27T05:00Z", "2030-10-27T00:30Z")]
    [InlineData("*/20 * * * * *", "2030-10-27T01:30:59Z", "2030-10-27T01:30:40Z")]
    public async Task The_latest_missed_occurrence_runs_once_when_daylight_saving_changes(string cron,
        DateTimeOffset now, DateTimeOffset latest)
    {
        await _scheduler.ScheduleAsync("job", KvSchedule.Cron(cron) with { TimeZone = "Europe/Berlin" });
        _clock.AdjustTime(now);
        var run = (await TryTakeAsync())!;
        await run.CompleteAsync();
        Assert.Null(await TryTakeAsync());
        Assert.Equal(latest, run.ScheduledFor);
    }

    [Theory]
    [InlineData(KvMissedRuns.RunAll, 190, new[] { 1, 2, 3 })]
    [InlineData(KvMissedRuns.RunLatest, 190, new[] { 3 })]
    [InlineData(KvMissedRuns.Skip, 190, new int[0])]
    [InlineData(KvMissedRuns.Skip, 181, new[] { 3 })]
    public async Task The_policy_decides_which_missed_occurrences_run(KvMissedRuns policy, int minutes, int[] hours)
    {
        await _scheduler.ScheduleAsync("report", Hourly with { MissedRuns = policy });
        _clock.Advance(TimeSpan.FromMinutes(minutes));
        Assert.Equal(hours, await RunAllAsync());
        _clock.AdjustTime(Midnight.AddHours(4));
        Assert.Equal([4], await RunAllAsync());
    }

    [Fact]
    public async Task A_failed_occurrence_is_retried_with_backoff_and_then_recorded()
    {
        await _scheduler.ScheduleAsync("report", Hourly with { MaxAttempts = 3 }, "data");
        _clock.Advance(TimeSpan.FromHours(1));
        foreach (var seconds in (int[])[10, 20])
        {
            await (await TryTakeAsync())!.FailAsync("early");
            _clock.Advance(TimeSpan.FromSeconds(seconds - 1));
            Assert.Null(await TryTakeAsync());
            _clock.Advance(TimeSpan.FromSeconds(1));
        }
        await (await TryTakeAsync())!.FailAsync("the disk is full");
        var failure = Assert.Single(await _scheduler.ListFailuresAsync().ToListAsync());
        Assert.Equal(("report", Midnight.AddHours(1), 3, "the disk is full", "data"), (failure.Job,
            failure.ScheduledFor, failure.Attempts, failure.Reason, new KvBytes(failure.Payload).ToString()));
        _clock.AdjustTime(Midnight.AddHours(2));
        Assert.Equal([2], await RunAllAsync());
    }

    [Fact]
    public async Task A_worker_that_lost_its_job_cannot_complete_it_and_its_attempt_counts()
    {
        await _scheduler.ScheduleAsync("once", KvSchedule.Once(Midnight) with { MaxAttempts = 2 });
        await using var first = (await TryTakeAsync())!;
        await RecipeNode.RevokeAsync(_client, first.Fence.Lock);
        _clock.Advance(TimeSpan.FromMinutes(1));
        var second = await _scheduler.TakeAsync(RecipeNode.Short with { Wait = RecipeNode.TimeLimit });
        Assert.Equal(2, second.Attempt);
        await Assert.ThrowsAsync<KvFencedException>(() =>
            first.CompleteAsync(async tx => await tx.IncrementAsync("a-late/effect")));
        Assert.Null(await _client.GetAsync("a-late/effect"));
        await second.DisposeAsync();
        _clock.Advance(TimeSpan.FromMinutes(1));
        Assert.Null(await TryTakeAsync());
        Assert.Equal(2, Assert.Single(await _scheduler.ListFailuresAsync().ToListAsync()).Attempts);
    }

    [Fact]
    public async Task Defining_a_job_again_keeps_its_occurrence_unless_the_times_change()
    {
        await _scheduler.ScheduleAsync("report", Hourly);
        _clock.Advance(TimeSpan.FromMinutes(61));
        var run = (await TryTakeAsync())!;
        Assert.Equal(Midnight.AddHours(1), await _scheduler.ScheduleAsync("report", Hourly, "new payload"));
        await run.CompleteAsync();

        // A client whose clock is behind must not schedule the completed occurrence again.
        _clock.AdjustTime(Midnight);
        Assert.Equal(Midnight.AddMinutes(90),
            await _scheduler.ScheduleAsync("report", KvSchedule.Cron("*/30 * * * *")));
        _clock.AdjustTime(Midnight.AddMinutes(90));
        run = (await TryTakeAsync())!;
        Assert.True(await _scheduler.DeleteAsync("report"));
        await Assert.ThrowsAsync<KvNotFoundException>(() => run.CompleteAsync());
        Assert.Equal(0, await _client.CountAsync($"scheduler/{_scheduler.Name}/"));
    }

    [Theory]
    [InlineData(KvMissedRuns.RunAll, new[] { 1, 2, 4, 6 })]
    [InlineData(KvMissedRuns.RunLatest, new[] { 6 })]
    [InlineData(KvMissedRuns.Skip, new[] { 6 })]
    public async Task Occurrences_that_are_due_outlast_changes_of_the_expression(KvMissedRuns policy, int[] hours)
    {
        foreach (var (minutes, cron) in ((int, string)[])[(0, "0 * * * *"), (130, "0 0 1 1 *"), (190, "0 */4 * * *"),
            (250, "0 */3 * * *")])
        {
            _clock.AdjustTime(Midnight.AddMinutes(minutes));
            await _scheduler.ScheduleAsync("report", KvSchedule.Cron(cron) with { MissedRuns = policy });
        }
        _clock.AdjustTime(Midnight.AddHours(6));
        Assert.Equal(hours, await RunAllAsync());
        Assert.Equal(Midnight.AddHours(9), (await _scheduler.ListAsync().SingleAsync()).NextRun);
    }

    [Fact]
    public async Task A_running_occurrence_completes_after_a_change_but_a_one_off_job_can_be_postponed()
    {
        await _scheduler.ScheduleAsync("report", Hourly);
        _clock.Advance(TimeSpan.FromHours(1));
        var run = (await TryTakeAsync())!;
        await _scheduler.ScheduleAsync("report", KvSchedule.Once(Midnight));
        await run.CompleteAsync();
        Assert.Equal(Midnight, (await _scheduler.ListAsync().SingleAsync()).NextRun);
        await _scheduler.ScheduleAsync("report", KvSchedule.Once(Midnight.AddHours(5)));
        Assert.Empty(await RunAllAsync());
        Assert.True(await _scheduler.RunNowAsync("report"));
        Assert.Equal([1], await RunAllAsync());
        Assert.Equal(0, await _client.CountAsync($"scheduler/{_scheduler.Name}/"));
    }

    [Fact]
    public async Task A_paused_job_runs_only_on_request_and_shows_its_last_run()
    {
        var schedule = Hourly with { MissedRuns = KvMissedRuns.RunAll, MaxAttempts = 1 };
        await _scheduler.ScheduleAsync("report", schedule);
        Assert.True(await _scheduler.PauseAsync("report"));
        await _scheduler.ScheduleAsync("report", schedule, "a restart defines the job again");
        _clock.AdjustTime(Midnight.AddMinutes(150));
        Assert.Empty(await RunAllAsync());
        // Workers of earlier releases find jobs only through this index.
        Assert.Equal(0, await _client.CountAsync($"scheduler/{_scheduler.Name}/due/"));

        for (var click = 0; click < 2; click++) Assert.True(await _scheduler.RunNowAsync("report"));
        await (await TryTakeAsync())!.FailAsync("no paper");
        Assert.Empty(await RunAllAsync());
        var job = await _scheduler.ListAsync().SingleAsync();
        Assert.Equal((true, _clock.GetUtcNow(), "no paper", Midnight.AddHours(1)),
            (job.IsPaused, job.LastRun, job.LastError, job.NextRun));

        Assert.True(await _scheduler.ResumeAsync("report"));
        Assert.Equal([1, 2], await RunAllAsync());
        Assert.Null((await _scheduler.ListAsync().SingleAsync()).LastError);
        Assert.False(await _scheduler.PauseAsync("missing"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_hosted_worker_outlasts_an_outage()
    {
        using var log = new FakeLoggerFactory();
        await using var client = KvClient.Create(node.Endpoint, new() { Timeout = TimeSpan.FromSeconds(1) });
        await using var services = new ServiceCollection().AddSingleton<IKvClient>(client)
            .AddSingleton<ILoggerFactory>(log)
            .AddKvStoreSchedulerWorker<Handler>(_scheduler.Name, options => options.Schedule("tick", Hourly))
            .BuildServiceProvider();
        var worker = (BackgroundService)services.GetRequiredService<IHostedService>();
        await node.CrashAsync();
        await worker.StartAsync(default);
        await log.UntilLoggedAsync(record => record.Level >= LogLevel.Warning, "the worker reports the outage");
        await node.InitializeAsync();

        await Patiently.UntilAsync(() => new KvScheduler(_client, _scheduler.Name).RunNowAsync("tick"), "defined");
        await Patiently.UntilAsync(async () => await _client.GetAsync("a-hosted/tick") is not null, "the job has run");
        await worker.StopAsync(default).WaitAsync(RecipeNode.TimeLimit);
        Assert.True(worker.ExecuteTask!.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_time_zone_of_Windows_is_known_everywhere()
    {
        var zone = TimeZoneInfo.CreateCustomTimeZone("Tokyo Standard Time", TimeSpan.FromHours(9), null, null);
        Assert.Equal(Midnight.AddHours(3), await _scheduler.ScheduleAsync("noon", KvSchedule.Cron("0 12 * * *", zone)));
    }

    [Fact]
    public async Task A_job_with_an_unknown_time_zone_does_not_block_later_jobs()
    {
        await _scheduler.ScheduleAsync("foreign", KvSchedule.Cron("0 * * * *", TimeZoneInfo.Utc));
        var key = $"scheduler/{_scheduler.Name}/jobs/foreign";
        await _client.PutAsync(key, (await _client.GetStringAsync(key))!.Replace("\"UTC\"", "\"Mars/Olympus\""));
        await _scheduler.ScheduleAsync("later", KvSchedule.Once(Midnight.AddHours(2)));
        _clock.Advance(TimeSpan.FromHours(3));
        await using var run = await TryTakeAsync();
        Assert.Equal("later", run?.Job);
    }

    [Fact]
    public async Task A_waiting_worker_is_woken_by_a_new_job()
    {
        var waiting = _scheduler.TakeAsync(RecipeNode.Long);
        await _scheduler.ScheduleAsync("now", KvSchedule.Once(Midnight));
        await using var run = await waiting.WaitAsync(RecipeNode.TimeLimit);
        Assert.Equal("now", run.Job);
    }

    [Fact]
    public async Task Invalid_schedules_are_refused_with_their_cause()
    {
        Assert.Contains("'61 * * * *' is not a valid cron expression",
            Assert.Throws<KvInvalidArgumentException>(() => KvSchedule.Cron("61 * * * *")).Message);
        Assert.Contains("'H * * * *' is not a valid cron expression",
            Assert.Throws<KvInvalidArgumentException>(() => KvSchedule.Cron("H * * * *")).Message);
        Assert.Contains("never occurs", (await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => _scheduler.ScheduleAsync("never", KvSchedule.Cron("0 0 30 2 *")))).Message);
        Assert.Contains("MaxAttempts", (await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => _scheduler.ScheduleAsync("none", Hourly with { MaxAttempts = 0 }))).Message);
    }

    private Task<KvJobRun?> TryTakeAsync() => _scheduler.TryTakeAsync(RecipeNode.Long);

    private async Task<List<int>> RunAllAsync()
    {
        var hours = new List<int>();
        while (await TryTakeAsync() is { } run)
        {
            hours.Add(run.ScheduledFor.Hour);
            await run.CompleteAsync();
        }
        return hours;
    }

    private sealed class Handler : IKvScheduledJobHandler
    {
        public Task HandleAsync(KvJobRun run, CancellationToken cancellationToken) =>
            run.CompleteAsync(async tx => await tx.IncrementAsync($"a-hosted/{run.Job}"), cancellationToken);
    }
}
