using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Time.Testing;

namespace KvStore.Server.Tests.Http;

/// <summary>
/// No write of a queue replaces another job, even if the counter of ids is behind, as it is after a partial import.
/// Every write of the HTTP API is repeated through another node.
/// </summary>
public sealed class JobCollisionTests(HttpCluster cluster) : IClassFixture<HttpCluster>
{
    private const string Counter = "queue/q/sequence", First = "00000000000000000001", Take = """{"ttlMs":600000}""";
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };

    private ApiClient _one = null!, _two = null!;
    private IKvClient _client = null!;

    private KvWorkQueue Queue => new(_client, "q", new() { MaxAttempts = 1 });

    [Theory, InlineData(false), InlineData(true)]
    [Trait("Category", "Long")]
    public async Task No_enqueue_replaces_a_job_or_fails_when_the_counter_is_behind(bool isSplit)
    {
        await OpenAsync($"behind{isSplit}".ToLowerInvariant(), isSplit ? "queue/q/s" : null);
        Func<string, Task<string>>[] producers =
        [
            payload => _client.RunAsync(tx => Queue.EnqueueAsync(tx, payload)),
            payload => EnqueueAsync("then", payload, ""),
            payload => EnqueueAsync("else", payload, ""","if":[{"key":"absent","exists":true}]"""),
            payload => EnqueueAsync("then", payload, "", delay: ""","notBeforeMs":8000000000000"""),
            payload => Queue.EnqueueAsync(payload),
            async payload => (await RepeatAsync("queues/q/jobs", payload))["id"]!,
            async payload => (await RepeatAsync("queues/q/jobs?notBeforeMs=8000000000000", payload))["id"]!,
        ];
        var (random, expected) = (new Random(isSplit ? 1 : 2), new List<string>());

        for (var job = 0; job < 3 * producers.Length; job++)
        {
            await _client.PutAsync(Counter, $"{(job < 2 * producers.Length ? 0 : random.Next(job))}");
            expected.Add($"{await producers[job % producers.Length]($"job {job}")} job {job}");

            var stored = (await JobsAsync()).Select(entry => $"{entry.KeyText[^20..]} {entry.ValueText}");
            Assert.Equal(expected.Order(StringComparer.Ordinal), stored.Order(StringComparer.Ordinal));
        }

        async Task<string> EnqueueAsync(string branch, string payload, string conditions, string delay = "")
        {
            var add = $$$"""{"enqueue":{"queue":"q"{{{delay}}},"payload":"{{{payload}}}"}}""";
            var response = await RepeatAsync("transactions", $$"""{"{{branch}}":[{{add}}]{{conditions}}}""");
            Assert.Equal(branch == "then", (bool)response.Json["succeeded"]!);
            return (string)Assert.Single(response.Json["results"]!.AsArray())!["id"]!;
        }
    }

    [Fact]
    public async Task A_job_that_appears_before_the_commit_of_an_enqueue_is_kept()
    {
        await OpenAsync("racing");
        await _client.RunAsync(async tx =>
        {
            var id = await Queue.EnqueueAsync(tx, "new");
            if (tx.Attempt == 1) await _client.PutAsync($"queue/q/jobs/{id}", "restored");
        });
        Assert.Equal(["new", "restored"], await PayloadsAsync());
    }

    [Theory, InlineData("queues/other"), InlineData("schedulers/other")]
    public async Task The_enqueue_of_a_completion_replaces_no_job(string source)
    {
        await OpenAsync($"of-{source.Split('/')[0]}");
        await _client.PutAsync($"queue/q/jobs/{First}", "old");
        await new KvWorkQueue(_client, "other").EnqueueAsync("");
        await new KvScheduler(_client, "other").ScheduleAsync("a", KvSchedule.Once(DateTimeOffset.UnixEpoch));
        var receipt = (await _one.PostAsync($"{source}/take", Take)).Expect(200)["receipt"];
        var body = $$$"""{"receipt":"{{{receipt}}}","then":[{"enqueue":{"queue":"q","payload":"new"}}]""";

        var refused = await RepeatAsync($"{source}/complete", body + ""","if":[{"key":"absent","exists":true}]}""");
        var done = await RepeatAsync($"{source}/complete", body + "}");

        Assert.Equal(("false", "true"), (refused["succeeded"], done["succeeded"]));
        Assert.Equal(["new", "old"], await PayloadsAsync());
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Jobs_with_the_same_id_survive_as_dead_letters_and_after_their_retries(bool usesHttp)
    {
        await OpenAsync($"dead{usesHttp}".ToLowerInvariant());
        foreach (var payload in (string[])["a", "b"])
        {
            await _client.PutAsync($"queue/q/jobs/{First}", payload);
            if (usesHttp) await EndAsync("fail", ""","maxAttempts":1""");
            else await (await Queue.TakeAsync(Long)).FailAsync("broken");
        }
        var letters = await Queue.ListDeadLettersAsync().ToListAsync();
        Assert.Equal(["a", "b"], letters.Select(letter => letter.Payload.ToString()).Order(StringComparer.Ordinal));

        await _client.PutAsync($"queue/q/jobs/{First}", "c");
        foreach (var letter in letters)
        {
            Assert.True(usesHttp ? (await RepeatAsync($"queues/q/dead-letters/{letter.Id}/retry", ""))["count"] == "1"
                : await Queue.RetryDeadLetterAsync(letter.Id));
        }
        Assert.Equal(["a", "b", "c"], await PayloadsAsync());
    }

    [Fact]
    public async Task A_released_job_replaces_no_job_with_the_same_id()
    {
        await OpenAsync("released");
        await _client.PutAsync($"queue/q/jobs/{First}", "a");
        await EndAsync("release", "", () => _client.PutAsync($"queue/q/jobs.waiting/{0:D20}/0/{First}", "b").AsTask());
        Assert.Equal(["a", "b"], await PayloadsAsync());
    }

    [Fact]
    public async Task A_chosen_id_replaces_no_job_whose_locator_is_missing()
    {
        await OpenAsync("unlocated");
        await _client.PutAsync($"queue/q/jobs.waiting/{5:D20}/0/a", "old");
        Assert.Equal("false", (await _one.SendAsync("PUT", "queues/q/jobs/a?notBeforeMs=5", "new"))["added"]);
        Assert.Equal(["old"], await PayloadsAsync());
    }

    [Fact]
    public async Task An_append_in_a_transaction_replaces_no_event()
    {
        await OpenAsync("events");
        var stream = new KvEventStream(_client, "s");
        await _client.PutAsync($"stream/s/events/{2:D20}", "old");

        var error = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => _client.RunAsync(tx => stream.AppendAsync(tx, ["a", "b"])));

        Assert.Equal(KvErrorReason.AlreadyExists, error.Reason);
        Assert.Equal("old", (await _client.ScanAsync("stream/").SingleAsync()).ValueText);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_completion_enqueues_a_successor_with_the_same_id(bool usesHttp)
    {
        await OpenAsync($"successor{usesHttp}".ToLowerInvariant());
        var stopped = new FakeTimeProvider(DateTimeOffset.FromUnixTimeMilliseconds(5));
        var queue = new KvWorkQueue(_client, "q", new() { Clock = stopped });
        await queue.TryEnqueueAsync("a", "0");

        // Each successor is due at the same time as its predecessor, and the last one follows a retried dead letter.
        for (var round = 1; round <= 3; round++)
        {
            if (round == 3)
            {
                await (await Queue.TakeAsync(Long)).FailAsync("broken");
                await queue.RetryDeadLetterAsync("a");
            }
            await CompleteAsync($"{round}");
            var job = Assert.Single(await JobsAsync());
            Assert.Equal(($"{round}", 1UL), (job.ValueText, job.Version));
            Assert.False(await queue.TryEnqueueAsync("a", ""));
        }
        Assert.True(await queue.CancelAsync("a"));

        async Task CompleteAsync(string payload)
        {
            var add = $$$"""{"enqueue":{"queue":"q","id":"a","notBeforeMs":5,"payload":"{{{payload}}}"}}""";
            const string again = """{"enqueue":{"queue":"q","id":"a","payload":"","ifAbsent":true}}""";
            if (usesHttp)
                Assert.Equal("""[{"id":"a"},{}]""",
                    (await EndAsync("complete", $""","then":[{add},{again}]""")).Json["results"]!.ToJsonString());
            else
                await (await Queue.TakeAsync(Long)).CompleteAsync(
                    async tx => Assert.True(await queue.TryEnqueueInAsync(tx, "a", payload)));
        }
    }

    [Theory]
    [InlineData("""{"then":[1,2]}""", "1")]
    [InlineData("""{"if":[{"key":"absent","exists":true}],"then":[1],"else":[2,3]}""", "2")]
    [InlineData("""{"then":[1,{"transaction":{"then":[2],"else":[3]}}]}""", "1")]
    public async Task A_transaction_that_enqueues_an_id_twice_adds_the_first_job(string shape, string payload)
    {
        await OpenAsync($"twice{shape.Length}");
        foreach (var number in "123")
            shape = shape.Replace($"{number}",
                $$$"""{"enqueue":{"queue":"q","id":"a","ifAbsent":true,"payload":"{{{number}}}"}}""",
                StringComparison.Ordinal);

        var results = (await RepeatAsync("transactions", shape)).Json["results"]!.AsArray();

        Assert.Equal("a", (string?)results[0]!["id"]);
        Assert.DoesNotContain("\"id\"", results[1]!.ToJsonString(), StringComparison.Ordinal);
        Assert.Equal([payload], await PayloadsAsync());
    }

    [Theory]
    [InlineData("transactions", "[PUT,USED]"), InlineData("transactions", "[PUT,FREE,FREE]")]
    [InlineData("transactions", """[PUT,{"transaction":{"then":[FREE,USED]}}]""")]
    [InlineData("queues/q/complete", "[USED,PUT]")]
    public async Task A_job_whose_id_is_in_use_fails_its_transaction(string path, string shape)
    {
        await OpenAsync($"used{path.Length}x{shape.Length}", split: "m");
        await Queue.EnqueueAsync("running");
        var receipt = (await _one.PostAsync("queues/q/take", Take)).Expect(200)["receipt"];
        await Queue.TryEnqueueAsync("used", "first");
        var operations = shape.Replace("PUT", """{"put":{"key":"a","value":""}}""", StringComparison.Ordinal)
            .Replace("USED", """{"enqueue":{"queue":"q","id":"used","payload":""}}""", StringComparison.Ordinal)
            .Replace("FREE", """{"enqueue":{"queue":"q","id":"free","payload":""}}""", StringComparison.Ordinal);
        var members = path == "transactions" ? "" : $"\"receipt\":\"{receipt}\",";

        var refusal = (await _two.PostAsync(path, $$"""{ {{members}} "then": {{operations}} }""")).Expect(409);

        Assert.Equal("ALREADY_EXISTS", refusal["reason"]);
        Assert.Contains(shape.Contains("USED", StringComparison.Ordinal) ? "'used'" : "'free'", refusal["detail"],
            StringComparison.Ordinal);
        Assert.Null(await _client.GetAsync("a"));
        Assert.Equal(["first", "running"], await PayloadsAsync());
    }

    private async Task OpenAsync(string keyspace, string? split = null)
    {
        (_one, _two) = await cluster.CreateKeyspaceAsync(keyspace);
        if (split is not null) await cluster.SplitAndMoveAsync(keyspace, split);
        _client = cluster.Sdk.WithKeyspace(keyspace);
    }

    private async Task<List<KvEntry>> JobsAsync() =>
    [
        .. await _client.ScanAsync("queue/q/jobs/").ToListAsync(),
        .. await _client.ScanAsync("queue/q/jobs.waiting/").ToListAsync(),
    ];

    private async Task<IEnumerable<string>> PayloadsAsync() =>
        (await JobsAsync()).Select(job => job.ValueText).Order(StringComparer.Ordinal);

    /// <summary>Takes a job, and ends its attempt with a request that has further members.</summary>
    private async Task<ApiResponse> EndAsync(string action, string members, Func<Task>? meanwhile = null)
    {
        var job = (await _one.PostAsync("queues/q/take", """{"ttlMs":600000,"waitMs":50000}""")).Expect(200);
        if (meanwhile is not null) await meanwhile();
        return await RepeatAsync($"queues/q/{action}", $$"""{"receipt":"{{job["receipt"]}}"{{members}}}""");
    }

    private async Task<ApiResponse> RepeatAsync(string path, string body)
    {
        var key = $"Idempotency-Key: {Guid.NewGuid()}";
        var first = await _one.SendAsync("POST", path, body, key);
        Assert.True(first.Status < 300, first.Text);
        Assert.Equal(first.Text, (await _two.SendAsync("POST", path, body, key)).Expect(first.Status).Text);
        return first;
    }
}
