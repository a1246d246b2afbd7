using System.Text.Json.Nodes;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;

namespace KvStore.Cli.Tests;

public sealed class QueueCommandTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };
    private static readonly KvWorkQueueOptions OneAttempt = new() { MaxAttempts = 1 };

    [Fact]
    public async Task Queues_are_listed_past_a_backlog_and_past_foreign_keys()
    {
        await using var connected = await node.ConnectAsync();
        var client = connected.WithPrefix("listed/");
        var backlog = new KvWorkQueue(client, "a");
        await Task.WhenAll(Enumerable.Range(0, 150).Select(_ => backlog.EnqueueAsync("job")));
        await Task.WhenAll(Enumerable.Range(0, 70).Select(i => client.PutAsync($"queue/b/{i}", "foreign").AsTask()));
        await new KvWorkQueue(client, "c").EnqueueDelayedAsync("later", TimeSpan.FromDays(1));
        await using var running = await backlog.TakeAsync(Long);
        Assert.Matches(
            @"^QUEUE +READY +DELAYED +DEAD_LETTERS +RUNNING +AGE_SECONDS\na +150 +0 +0 +1 *\nc +0 +1 +0 +0 *\n$",
            (await RunAsync("list --prefix listed/")).Output);
        Assert.Equal(3, (await RunAsync("show b --prefix listed/")).ExitCode);
    }

    [Fact]
    public async Task The_oldest_job_can_be_one_that_waits_for_its_retry()
    {
        await using var client = await node.ConnectAsync();
        var day = TimeSpan.FromDays(1);
        var queue = new KvWorkQueue(client, "retried", new() { RetryDelay = day, MaxRetryDelay = day });
        var id = await queue.EnqueueAsync("poison");
        await (await queue.TakeAsync(Long)).FailAsync("no");
        await queue.EnqueueAsync("good");
        var shown = JsonNode.Parse((await RunAsync("show retried -o json")).Output)!;
        Assert.Equal((1, 1, id, 1, "poison"), ((int)shown["ready"]!, (int)shown["delayed"]!,
            (string?)shown["oldest_id"], (int)shown["oldest_attempts"]!, (string?)shown["oldest_payload"]));
        Assert.Equal((await queue.PeekOldestAsync())!.DueAt, (DateTimeOffset)shown["oldest_due"]!);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_metrics_count_the_jobs_and_supply_the_age_of_the_oldest()
    {
        await using var client = await node.ConnectAsync();
        var queue = new KvWorkQueue(client, "aged", OneAttempt);
        await FailAsync(queue, jobs: 1);
        await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => queue.EnqueueAsync("job")));
        await using var running = await queue.TakeAsync(Long);
        var hourAgo = DateTimeOffset.UtcNow.AddHours(-1).ToUnixTimeMilliseconds();
        await client.PutAsync($"queue/aged/jobs.waiting/{hourAgo:D20}/0/late", "job");

        // The first measurement that finds the late job may have counted the other jobs before the take.
        await Patiently.UntilAsync(async () => await AgeAsync() >= 3600, "measured");
        var firstAge = await AgeAsync();
        await Patiently.UntilAsync(async () => await AgeAsync() > firstAge, "measured again");

        using var http = new HttpClient();
        var metrics = await http.GetStringAsync(new Uri($"http://{node.Options.HttpAddress}/metrics"));
        foreach (var (state, count) in ((string, int)[])[("running", 1), ("delayed", 0), ("dead", 1)])
            Assert.Contains($"kvstore_queue_jobs{{keyspace=\"default\",queue=\"aged\",state=\"{state}\"}} {count}\n",
                metrics, StringComparison.Ordinal);

        async Task<long?> AgeAsync() =>
            (long?)JsonNode.Parse((await RunAsync("show aged -o json")).Output)!["age_seconds"];
    }

    [Fact]
    public async Task Dead_letters_are_listed_requeued_and_deleted()
    {
        await using var client = await node.ConnectAsync();
        var queue = new KvWorkQueue(client, "dead", OneAttempt);
        await FailAsync(queue, jobs: 40);
        var listed = await RunAsync("dead-letters list dead --limit 1 -o json");
        var first = Assert.Single(JsonNode.Parse(listed.Output)!.AsArray())!;
        Assert.Equal(("mail", "bounced", 1),
            ((string?)first["payload"], (string?)first["reason"], (int)first["attempts"]!));
        Assert.Contains("1 of 40 dead letters", listed.Error, StringComparison.Ordinal);

        var partly = await RunAsync("dead-letters delete dead 1 999 2");
        Assert.Equal((3, "2\n", "kvctl: queue 'dead' has no dead letter 999\n"),
            (partly.ExitCode, partly.Output, partly.Error));
        Assert.Equal("1\n", (await RunAsync("dead-letters requeue dead 3")).Output);
        Assert.Equal("37\n", (await RunAsync("dead-letters requeue dead --all")).Output);
        Assert.True(await queue.GetStatusAsync() is { Ready: 38, DeadLetters: 0 });

        await (await queue.TakeAsync(Long)).FailAsync("again");
        Assert.Equal("1\n", (await RunAsync("dead-letters delete dead --all")).Output);
        Assert.True(await queue.GetStatusAsync() is { Ready: 37, DeadLetters: 0 });
    }

    [Theory]
    [InlineData("dead-letters delete q")]
    [InlineData("dead-letters requeue q 1 --all")]
    public async Task A_change_needs_either_ids_or_all(string line) =>
        Assert.StartsWith("kvctl: specify either", (await RunAsync(line)).Error, StringComparison.Ordinal);

    private static async Task FailAsync(KvWorkQueue queue, int jobs)
    {
        await Task.WhenAll(Enumerable.Range(0, jobs).Select(_ => queue.EnqueueAsync("mail")));
        await Task.WhenAll(Enumerable.Range(0, jobs)
            .Select(async _ => await (await queue.TakeAsync(Long)).FailAsync("bounced")));
    }

    private Task<CliRun> RunAsync(string line) => CliRun.OfAsync(["queue", .. line.Split(' ')], node.Endpoint);
}
