using KvStore.Client.Locks;
using KvStore.Client.Recipes;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>Tests which job a worker gets, and the state of a job whose worker has died.</summary>
public sealed class JobSearchTests(SingleNode node) : CrossRangeTest(node)
{
    private static readonly KvLockOptions Long = new() { TimeToLive = Hour };

    private readonly string _name = Guid.NewGuid().ToString();

    private KvWorkQueue Queue => new(Client, _name);

    [Fact]
    public async Task New_searches_take_plain_jobs_and_jobs_with_ids_in_order_of_arrival()
    {
        string[] ids = ["plain", "a", "b", "plain", "c"];
        foreach (var id in ids)
            await (id == "plain" ? Queue.EnqueueAsync(id) : (Task)Queue.TryEnqueueAsync(id, id));
        foreach (var id in ids) Assert.Equal(id, await CompleteWithNewClientAsync());
    }

    [Fact]
    public async Task Older_delayed_jobs_pass_a_plain_job_only_eight_times()
    {
        for (var i = 10; i < 22; i++) await Client.PutAsync($"queue/{_name}/jobs.waiting/{5000:D20}/0/{i:D20}", "due");
        await Queue.EnqueueAsync("plain");
        List<string> payloads = [];
        for (var i = 0; i < 9; i++) payloads.Add((await Queue.TakeAsync(Long)).Payload.ToString());
        Assert.Equal(8, payloads.IndexOf("plain"));
    }

    [Fact]
    public async Task A_new_search_finds_an_abandoned_job_between_a_running_one_and_a_backlog()
    {
        foreach (var payload in (string[])["running", "abandoned", "backlog"]) await Queue.EnqueueAsync(payload);
        await using var running = await Queue.TakeAsync(Long);
        await CrashAsync(Client);
        Assert.Equal("abandoned", await CompleteWithNewClientAsync());
    }

    [Fact]
    public async Task A_take_that_makes_several_dead_letters_reports_no_lost_locks()
    {
        // The second version of a job's key is the record of a started attempt.
        for (var i = 0; i < 8; i++) await Client.PutAsync($"queue/{_name}/jobs/{i / 2}", "crashed");
        var queue = new KvWorkQueue(Client, _name, new() { MaxAttempts = 1 });
        Assert.Null(await queue.TryTakeAsync(Long));
        Assert.Equal(4, await queue.ListDeadLettersAsync().CountAsync());
    }

    [Theory]
    [InlineData(null)]
    [InlineData(KvLockScope.Cluster)]
    [InlineData(KvLockScope.Keyspace)]
    public async Task The_job_of_a_dead_worker_is_not_running_and_can_be_cancelled(KvLockScope? scope)
    {
        var keyspace = scope is null ? "default" : $"k{_name}";
        if (scope is not null) await Client.Keyspaces.CreateAsync(keyspace, new() { OwnLocks = false });
        await using var worker = KvClient.Create(Node.Endpoint,
            new() { Timeout = Patiently.Limit, DefaultKeyspace = keyspace, LockScope = scope });
        var queue = new KvWorkQueue(Client.WithKeyspace(keyspace), _name);
        foreach (var id in (string[])["a", "b"]) await queue.TryEnqueueAsync(id, "job");
        await using var running = await new KvWorkQueue(worker, _name).TakeAsync(Long);
        await CrashAsync(worker);

        Assert.True(await queue.GetStatusAsync() is { Ready: 2, Running: 1 });
        Assert.Equal((false, true), (await queue.CancelAsync("a"), await queue.CancelAsync("b")));
        Assert.True(await queue.TryEnqueueAsync("b", "again"));
    }

    [Fact]
    public async Task The_metrics_count_the_job_of_a_dead_worker_as_ready()
    {
        for (var i = 0; i < 2; i++) await Client.PutAsync($"queue/{_name}/jobs/1", "job");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        await Patiently.UntilAsync(async () =>
            (await http.GetStringAsync(new Uri($"http://{Node.Options.HttpAddress}/metrics")))
                .Contains($"queue=\"{_name}\",state=\"ready\"}} 1\n", StringComparison.Ordinal), "the job is measured");
    }

    /// <summary>Takes a job under a lease of its own, and revokes that lease.</summary>
    private async Task CrashAsync(KvClient worker)
    {
        var job = await new KvWorkQueue(worker, _name).TakeAsync(Long with { Renewal = KvLockRenewal.None });
        await worker.Leases.RevokeAsync(job.Lease);
    }

    /// <summary>A new client has no state from earlier searches, like the first HTTP request to a node.</summary>
    private async Task<string> CompleteWithNewClientAsync()
    {
        await using var client = await Node.ConnectAsync();
        await using var job = await new KvWorkQueue(client, _name).TakeAsync(Long);
        await job.CompleteAsync();
        return job.Payload.ToString();
    }
}
