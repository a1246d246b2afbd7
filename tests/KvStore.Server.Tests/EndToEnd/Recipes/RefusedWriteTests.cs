using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Server.Tests.Etcd;
using Microsoft.Extensions.Configuration;

namespace KvStore.Server.Tests.EndToEnd.Recipes;

/// <summary>The recipes on a full disk, at a storage quota and in an outage.</summary>
public sealed class RefusedWriteTests : IAsyncLifetime
{
    private readonly SingleNode _node = new();
    private KvClient _client = null!;

    public async Task InitializeAsync()
    {
        await _node.InitializeAsync();
        _client = await _node.ConnectAsync();
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _node.DisposeAsync();
    }

    [Fact]
    public async Task On_a_full_disk_reads_work_and_writes_name_the_reason()
    {
        await _client.PutAsync("settings/colour", "blue");
        await _client.PutAsync("services/shop/one", "serving 127.0.0.1:1");
        var stream = new KvEventStream(_client, "s");
        await stream.AppendAsync(["handled"]);
        await stream.ConsumeBatchAsync("g", (_, _) => Task.CompletedTask);
        var limiter = new KvRateLimiter(_client, "l", 1, TimeSpan.FromHours(1));
        await limiter.AcquireAsync();
        var scheduler = new KvScheduler(_client, "s");
        await scheduler.ScheduleAsync("later", KvSchedule.Once(DateTimeOffset.MaxValue));

        await _node.CrashAsync();
        await using var full = await SingleNode.StartAsync(_node.Options, new FillableDisk { IsFull = true });

        using var settings = (ConfigurationRoot)new ConfigurationBuilder().AddKvStore(_client, "settings/").Build();
        Assert.Equal("blue", settings["colour"]);
        Assert.Single(await new KvServiceRegistry(_client).WatchAsync("shop").FirstAsync());
        Assert.Single(await stream.ReadAsync().ToListAsync());
        Assert.False((await limiter.TryAcquireAsync()).Granted);
        Assert.Null(await scheduler.TryTakeAsync());
        Assert.Null(await new KvWorkQueue(_client, "q").TryTakeAsync());
        Assert.Equal(0, await new KvSemaphore(_client, "s", 2).CountHeldAsync());
        Assert.Equal(0, await stream.ConsumeBatchAsync("g", (_, _) => Task.CompletedTask));

        // The node asks for a retry delay of 1 s, so the put may be retried within its timeout. It must still fail with
        // the node's refusal.
        var refusal = await Assert.ThrowsAnyAsync<KvException>(async () =>
            await _client.PutAsync("a", "1", new KvWriteOptions { Timeout = TimeSpan.FromSeconds(3) }));
        Assert.Equal(KvErrorReason.DiskFull, refusal.Reason);
    }

    [Fact]
    public async Task A_worker_that_starts_on_a_full_disk_drains_the_queue_although_a_job_keeps_failing()
    {
        var queue = new KvWorkQueue(_client, "q");
        foreach (var payload in (string[])["poison", "a", "b"]) await queue.EnqueueAsync(payload);
        await _node.CrashAsync();
        await using var full = await SingleNode.StartAsync(_node.Options, new FillableDisk { IsFull = true });

        List<string> completed = [];
        while (completed.Count < 2)
        {
            await using var job = await queue.TakeAsync(RecipeNode.Long);
            Assert.Equal(1, job.Attempt);
            if (job.Payload == "poison") continue;
            await job.CompleteAsync();
            completed.Add(job.Payload.ToString());
        }
        Assert.Equal(["a", "b"], completed.Order());

        // The disk is full, so the queue cannot record that a worker has taken the job. Only the fencing token can then
        // reveal that the worker has lost the job's lock.
        var lost = await queue.TakeAsync(RecipeNode.Long);
        await RecipeNode.RevokeAsync(_client, $"queue/q/jobs/{lost.Id}");
        await Assert.ThrowsAsync<KvFencedException>(() => lost.CompleteAsync());
        Assert.Equal(1, await queue.CountAsync());
    }

    [Fact]
    public async Task A_worker_that_must_wait_for_disk_space_logs_the_cause_but_not_every_refusal()
    {
        await new KvWorkQueue(_client, "q").EnqueueAsync("at most once");
        await _node.CrashAsync();
        var (disk, log) = (new FillableDisk { IsFull = true }, new LineLog());
        await using var full = await SingleNode.StartAsync(_node.Options, disk);
        await using var client =
            KvClient.Create([_node.Endpoint], new() { Timeout = Patiently.Limit, LoggerFactory = log });

        var taking = new KvWorkQueue(client, "q", new() { MaxAttempts = 1 }).TakeAsync(RecipeNode.Long);

        await Patiently.UntilAsync(() => log.Lines.Any(line => line.Contains("disk", StringComparison.Ordinal)),
            "the client has logged the cause");
        var brief = new KvWriteOptions { Timeout = TimeSpan.FromSeconds(1) };
        await Task.WhenAll(Enumerable.Range(0, 50).Select(_ =>
            Assert.ThrowsAnyAsync<KvException>(async () => await client.PutAsync("refused", "1", brief))));
        Assert.InRange(log.Lines.Count(line => line.Contains("lack of disk space", StringComparison.Ordinal)), 1, 10);
        disk.IsFull = false;
        await (await taking).CompleteAsync();
    }

    [Fact]
    public async Task At_a_quota_a_queue_drains_and_a_lost_registration_retries_slowly_until_there_is_room()
    {
        var pauses = new RecordedPauses();
        await using var client = await _node.ConnectAsync(pauses);
        var (queue, registry) = (new KvWorkQueue(client, "q"), new KvServiceRegistry(client));
        await queue.EnqueueAsync("job");
        await using var registration =
            await registry.RegisterAsync("shop", "one", "127.0.0.1:1", timeToLive: TimeSpan.FromHours(1));
        await client.Keyspaces.SetQuotaAsync("default", 1);

        await Assert.ThrowsAsync<KvQuotaExceededException>(() => queue.EnqueueAsync("refused"));
        await (await queue.TakeAsync(RecipeNode.Long)).CompleteAsync();
        await using (await new KvSemaphore(client, "s", 1).AcquireAsync(RecipeNode.Long))
            Assert.Equal(0, await queue.CountAsync());

        await client.Leases.RevokeAsync((await client.GetAsync("services/shop/one"))!.Value.Lease);
        await Assert.ThrowsAsync<KvQuotaExceededException>(() => registration.SetHealthAsync(KvServiceHealth.Serving));
        await pauses.Slow.Task.WaitAsync(Patiently.Limit);
        await client.Keyspaces.SetQuotaAsync("default", null);
        await registry.WatchAsync("shop").FirstAsync(instances => instances.Count == 1).AsTask()
            .WaitAsync(Patiently.Limit);
    }

    [Fact]
    public async Task At_a_quota_a_failed_job_waits_for_its_retry_delay()
    {
        var hour = TimeSpan.FromHours(1);
        var queue = new KvWorkQueue(_client, "q", new() { RetryDelay = hour, MaxRetryDelay = 24 * hour });
        var name = $"queue/q/jobs/{await queue.EnqueueAsync("job")}";
        await _client.Keyspaces.SetQuotaAsync("default", 1);

        await (await queue.TakeAsync(RecipeNode.Long)).FailAsync("first");
        await EndDelayAsync(hour);
        await (await queue.TakeAsync(RecipeNode.Long)).DisposeAsync();
        await EndDelayAsync(2 * hour);
        Assert.Equal(3, (await queue.TakeAsync(RecipeNode.Long)).Attempt);

        async Task EndDelayAsync(TimeSpan expected)
        {
            Assert.Null(await queue.TryTakeAsync());
            var lease = (await _client.Locks.DescribeAsync(name)).Holder!.Lease;
            Assert.Equal(expected, (await _client.Leases.TimeToLiveAsync(lease)).TimeToLive);
            await _client.Leases.RevokeAsync(lease);
        }
    }

    [Fact]
    public async Task A_lease_is_lost_after_a_pause_even_before_its_timer_has_fired()
    {
        var clock = new SkewedClock();
        await using var client = await _node.ConnectAsync(clock);
        var queue = new KvWorkQueue(client, "q");
        await queue.EnqueueAsync("job");
        var job = await queue.TakeAsync(RecipeNode.Long);
        await _node.CrashAsync();

        clock.Ahead = RecipeNode.Long.TimeToLive;

        Assert.True(job.Lost.IsCancellationRequested);
        await _node.InitializeAsync();
    }

    [Theory]
    [InlineData(nameof(KvRateLimiter))]
    [InlineData(nameof(KvUniqueIds))]
    public async Task In_an_outage_concurrent_callers_share_one_timeout(string recipe)
    {
        await _node.CrashAsync();
        var clock = new SkewedClock();
        await using var client =
            KvClient.Create([_node.Endpoint], new() { Timeout = TimeSpan.FromMinutes(1), TimeProvider = clock });
        var limiter = new KvRateLimiter(client, "l", 100, TimeSpan.FromHours(1));
        var ids = new KvUniqueIds(client, "i");
        Task CallAsync() => recipe == nameof(KvUniqueIds) ? ids.NextAsync().AsTask() : limiter.TryAcquireAsync();

        var calls = Enumerable.Range(0, 8).Select(_ => CallAsync()).ToList();
        clock.Ahead = client.Options.Timeout;
        foreach (var call in calls)
            await Assert.ThrowsAnyAsync<KvException>(() => call.WaitAsync(Patiently.Limit / 2));

        await _node.InitializeAsync();
        await CallAsync();
        await ids.DisposeAsync();
    }

    private sealed class SkewedClock : TimeProvider
    {
        public TimeSpan Ahead { get; set; }

        public override long GetTimestamp() => base.GetTimestamp() + (long)(Ahead.TotalSeconds * TimestampFrequency);
    }

    /// <summary>
    /// Detects a slow retry. <c>Slow</c> completes when the client sets a timer for 300 to 990 ms, which is longer than
    /// the normal retry backoff of a call but shorter than a call's timeout.
    /// </summary>
    private sealed class RecordedPauses : TimeProvider
    {
        public TaskCompletionSource Slow { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (dueTime.TotalMilliseconds is > 300 and < 990) Slow.TrySetResult();
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
