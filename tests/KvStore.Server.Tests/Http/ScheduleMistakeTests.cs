using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Recipes;

namespace KvStore.Server.Tests.Http;

/// <summary>Schedules that their authors have probably not meant.</summary>
public sealed class ScheduleMistakeTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    [Theory]
    [InlineData("0 12 * * ? *", "'0 12 * * ?'"), InlineData("0/15 8 ? * 2-6 *", "'0/15 8 ? * 2-6'")]
    [InlineData("0 0 12 ? * 2-6", "Quartz"), InlineData("0 0 12 ? * 6L", "Quartz")]
    [InlineData("0 0 13 * 5", "dayMatch"), InlineData("0 30 4 1,15 * MON", "dayMatch")]
    [InlineData("0 0 12 * * ?", null), InlineData("0 0 12 ? * *", null), InlineData("0 12 * * * *", null)]
    [InlineData("0 0 12 ? * MON#2", null), InlineData("0 0 12 * * 2", null), InlineData("0 0 12 ? * 0-4", null)]
    public async Task A_new_expression_whose_meaning_differs_between_dialects_is_refused(string cron, string? advice)
    {
        var response = await cluster.Connect(cluster.Users.Authority.MakeClient("root"))
            .SendAsync("PUT", "schedulers/new/jobs/a", $$"""{"cron":"{{cron}}"}""");

        if (advice is null) Assert.Null(response.Expect(200).Json["warning"]);
        else Assert.Contains(advice, response.Expect(400)["detail"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stored_job_is_defined_again_with_a_warning_that_lists_its_runs()
    {
        const string key = "scheduler/stored/jobs/a";
        await new KvScheduler(cluster.Sdk, "stored").ScheduleAsync("a", KvSchedule.Cron("0 12 * * * *"));
        var stored = (await cluster.Sdk.GetStringAsync(key))!;
        await cluster.Sdk.PutAsync(key, stored.Replace("* * * *", "* * ? *", StringComparison.Ordinal));

        var response = (await cluster.Connect(cluster.Users.Authority.MakeClient("root"))
            .SendAsync("PUT", "schedulers/stored/jobs/a", """{"cron":"0 12 * * ? *"}""")).Expect(200);

        Assert.Matches(@"next runs are at (\S+ \d\d:12:00Z[,.] ?){3}$", response["warning"]);
    }

    [Fact]
    public async Task A_stored_job_with_absurd_times_does_not_stop_the_other_jobs()
    {
        await cluster.CreateKeyspaceAsync("absurd");
        var client = cluster.Sdk.WithKeyspace("absurd");
        string[] times = ["0001-01-01T00:00:00Z", "9999-12-31T23:59:59Z"];
        string[] offsets = ["10675199.00:00:00", "-10675199.00:00:00"];
        var cases = from due in times
                    from offset in offsets
                    from policy in Enum.GetValues<KvMissedRuns>()
                    select (due, offset, policy);
        var scheduler = new KvScheduler(client, "s");
        foreach (var (number, (due, offset, policy)) in cases.Index())
        {
            await scheduler.ScheduleAsync($"{number}", KvSchedule.Once(DateTimeOffset.UnixEpoch));
            var job = JsonNode.Parse((await client.GetStringAsync($"scheduler/s/jobs/{number}"))!)!;
            job["times"] = JsonNode.Parse("""{"cron":"0 3 * * *","timeZone":"Europe/Berlin"}""");
            (job["due"], job["dueOffset"], job["missedRuns"]) = (due, offset, $"{policy}");
            job["attempts"] = number % 2 * 5;
            await client.PutAsync($"scheduler/s/jobs/{number}", job.ToJsonString());
        }
        await scheduler.ScheduleAsync("healthy", KvSchedule.Once(DateTimeOffset.UnixEpoch.AddDays(1)));

        var taken = new List<string>();
        while (await scheduler.TryTakeAsync(new() { TimeToLive = TimeSpan.FromHours(1) }) is { } run)
            taken.Add(run.Job);

        Assert.Contains("healthy", taken);
    }
}
