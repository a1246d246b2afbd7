using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;

namespace KvStore.Server.Tests.Http;

/// <summary>Tests the routes for schedulers, job ids and waits. Writes are repeated through another node.</summary>
public sealed class HttpJobTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    private const string Take = """{"ttlMs":600000}""", WaitingTake = """{"ttlMs":600000,"waitMs":50000}""";
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };

    [Fact]
    public async Task A_cron_job_is_run_on_request_and_each_repeated_write_takes_effect_once()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("cron");
        await cluster.SplitAndMoveAsync("cron", "scheduler/s/j");
        await TwiceAsync("PUT", "jobs/a",
            """{"cron":"0 3 29 2 *","timeZone":"Asia/Tokyo","maxAttempts":2,"retryDelayMs":0}""");
        await TwiceAsync("PUT", "jobs/b", """{"atMs":8000000000000,"payload":"later"}""");
        Assert.Equal("1", (await TwiceAsync("POST", "jobs/a/pause"))["count"]);
        (await one.PostAsync("schedulers/s/take", Take)).Expect(204);
        await TwiceAsync("POST", "jobs/a/run");

        await TwiceAsync("POST", "release", await ReceiptAsync(attempt: 1) + "}");
        await TwiceAsync("POST", "fail", await ReceiptAsync(attempt: 1) + "}");
        var receipt = await ReceiptAsync(attempt: 2);
        var refused = await TwiceAsync("POST", "complete", receipt + ""","if":[{"key":"runs","exists":true}]}""");
        var done = await TwiceAsync("POST", "complete",
            receipt + ""","then":[{"update":{"key":"runs","increment":"1"}}]}""");
        Assert.Equal(("false", "true", "1"),
            (refused["succeeded"], done["succeeded"], (await one.GetAsync("keys/runs")).Text));
        Assert.InRange((await one.PostAsync("schedulers/s/complete", receipt + "}")).Status, 404, 409);

        var page = await two.GetAsync("schedulers/s/jobs?limit=1");
        var job = page.Json["items"]!.AsArray().Single()!;
        var next = DateTimeOffset.FromUnixTimeMilliseconds((long)job["nextRunMs"]!);
        Assert.Equal((2, 28, 18, true, true),
            (next.Month, next.Day, next.Hour, (bool)job["paused"]!, job["lastRunMs"] is not null));
        page = await one.GetAsync($"schedulers/s/jobs?cursor={page["cursor"]}");
        Assert.Equal("later", (string?)page.Json["items"]!.AsArray().Single()!["payload"]);
        Assert.Equal("1", (await TwiceAsync("DELETE", "jobs/b"))["count"]);

        async Task<string> ReceiptAsync(int attempt)
        {
            var run = (await two.PostAsync("schedulers/s/take", Take)).Expect(200);
            Assert.Equal(("a", $"{attempt}"), (run["id"], run["attempt"]));
            return $"{{\"receipt\":\"{run["receipt"]}\"";
        }

        Task<ApiResponse> TwiceAsync(string method, string path, string? body = null) =>
            RepeatAsync(one, two, method, $"schedulers/s/{path}", body);
    }

    [Theory]
    [InlineData("""{"cron":"61 * * * *"}""", "not a valid cron expression")]
    [InlineData("""{"cron":"0 0 30 2 *"}""", "never occurs")]
    [InlineData("""{"cron":"@daily","timeZone":"Mars/Olympus"}""", "Mars/Olympus")]
    [InlineData("""{"cron":"@daily","atMs":1}""", "either")]
    [InlineData("""{"atMs":1,"missedRuns":"some"}""", "latest, all or skip")]
    public async Task A_bad_schedule_names_its_fault(string body, string text) =>
        Assert.Contains(text, (await cluster.Connect(cluster.Users.Authority.MakeClient("root"))
            .SendAsync("PUT", "schedulers/s/jobs/a", body)).Expect(400)["detail"], StringComparison.Ordinal);

    [Fact]
    public async Task A_chosen_id_is_in_use_until_its_job_is_completed_cancelled_or_deleted()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("ids");
        var queue = new KvWorkQueue(cluster.Sdk.WithKeyspace("ids"), "q", new() { MaxAttempts = 1 });
        Assert.Equal("true", (await RepeatAsync(one, two, "PUT", "queues/q/jobs/a", "first"))["added"]);
        var job = (await one.PostAsync("queues/q/take", Take)).Expect(200);
        await RepeatAsync(one, two, "POST", "queues/q/release", $$"""{"receipt":"{{job["receipt"]}}"}""");
        Assert.Equal("1", (await RepeatAsync(one, two, "DELETE", "queues/q/jobs/a", null))["count"]);

        const string add = """{"then":[{"enqueue":{"queue":"q","id":"a","payload":"second","ifAbsent":true}}]}""";
        Assert.Equal("""[{"id":"a"}]""", (await one.PostAsync("transactions", add)).Json["results"]!.ToJsonString());
        Assert.Equal("[{}]", (await two.PostAsync("transactions", add)).Json["results"]!.ToJsonString());
        await (await queue.TakeAsync(Long)).FailAsync("broken");
        Assert.Equal((false, false), (await queue.TryEnqueueAsync("a", ""), await queue.CancelAsync("a")));
        Assert.True(await queue.RetryDeadLetterAsync("a"));
        Assert.False(await queue.TryEnqueueAsync("a", ""));
        Assert.True(await queue.CancelAsync("a"));

        Assert.True(await cluster.Sdk.Keyspace("ids").RunAsync(async tx =>
            await queue.TryEnqueueInAsync(tx, "a", "third") && !await queue.TryEnqueueInAsync(tx, "a", "")));
        await (await queue.TakeAsync(Long)).CompleteAsync(_ => Task.CompletedTask);
        Assert.Equal(["queue/q/sequence"],
            await cluster.Sdk.Keyspace("ids").ScanAsync(KvRange.All).Select(entry => entry.KeyText).ToListAsync());
        Assert.Contains("order-17", (await one.SendAsync("PUT", "queues/q/jobs/17", "")).Expect(400)["detail"],
            StringComparison.Ordinal);
        (await one.SendAsync("PUT", $"queues/q/jobs/{new string('a', 256)}", "")).Expect(400);
    }

    [Fact]
    public async Task A_wait_reports_new_and_abandoned_jobs_and_claims_nothing()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("waits");
        Assert.Equal("false", (await one.GetAsync("queues/q/wait"))["available"]);
        var waiting = one.GetAsync("queues/q/wait?waitMs=50000");
        (await two.PostAsync("queues/q/jobs", "job")).Expect(200);
        Assert.Equal("true", (await waiting)["available"]);

        var job = (await two.PostAsync("queues/q/take", Take)).Expect(200);
        Assert.Equal(("1", "false"), (job["attempt"], (await one.GetAsync("queues/q/wait"))["available"]));
        waiting = one.GetAsync("queues/q/wait?waitMs=50000");
        (await two.SendAsync("DELETE", $"/leases/{job["lease"]}", null)).Expect(204);
        Assert.Equal("true", (await waiting)["available"]);
    }

    [Fact]
    public async Task Concurrent_workers_take_each_job_once()
    {
        var (one, two) = await cluster.CreateKeyspaceAsync("crowd");
        var queue = new KvWorkQueue(cluster.Sdk.WithKeyspace("crowd"), "crowd");
        var ids = await Task.WhenAll(Enumerable.Range(0, 48).Select(_ => queue.EnqueueAsync("job")));
        var taken = await Task.WhenAll(ids.Select(async (_, worker) => (await (worker % 2 == 0 ? one : two)
            .PostAsync("queues/crowd/take", WaitingTake)).Expect(200)["id"]));
        Assert.Equal(ids.Order(StringComparer.Ordinal), taken.Order(StringComparer.Ordinal));
        Assert.True(await queue.GetStatusAsync() is { Ready: 48, Running: 48 });
    }

    [Fact]
    public async Task A_new_keyspace_has_its_own_locks_and_an_existing_one_keeps_its_scope()
    {
        var (one, _) = await cluster.CreateKeyspaceAsync("owning");
        Assert.Equal("true", (await one.GetAsync("settings"))["ownLocks"]);
        (await one.PostAsync("/keyspaces", """{"name":"owning","ownLocks":false,"ifNotExists":true}""")).Expect(409);
        (await one.PostAsync("/keyspaces", """{"name":"usual"}""")).Expect(204);
        Assert.Equal("true", (await one.GetAsync("/keyspaces/usual/settings"))["ownLocks"]);

        (await one.PostAsync("/keyspaces", """{"name":"sharing","ownLocks":false}""")).Expect(204);
        (await one.PostAsync("/keyspaces", """{"name":"sharing","ifNotExists":true}""")).Expect(204);
        (await one.PostAsync("/keyspaces", """{"name":"sharing","ownLocks":true,"ifNotExists":true}""")).Expect(409);
        Assert.Equal("false", (await one.GetAsync("/keyspaces/sharing/settings"))["ownLocks"]);
        (await one.GetAsync("/keyspaces/missing/settings")).Expect(404);
    }

    private static async Task<ApiResponse> RepeatAsync(ApiClient one, ApiClient two, string method, string path,
        string? body)
    {
        var key = $"Idempotency-Key: {Guid.NewGuid()}";
        var first = await one.SendAsync(method, path, body, key);
        Assert.True(first.Status < 300, first.Text);
        Assert.Equal(first.Text, (await two.SendAsync(method, path, body, key)).Expect(first.Status).Text);
        return first;
    }
}
