using KvStore.Client;
using KvStore.Client.Recipes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.SdkPeer;

/// <summary>The commands for job ids and schedulers.</summary>
internal sealed class JobCommands(Connection connection)
{
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(Connection.LongTtl);

    public Task CreateKeyspaceWithSharedLocksAsync(string name) =>
        connection.Client.Keyspaces.CreateAsync(name, new() { OwnLocks = false });

    public Task DropKeyspaceKeepingGrantsAsync(string name) =>
        connection.Client.Keyspaces.DropAsync(name, options: new() { KeepGrants = true });

    public async Task WorkWithoutAwaitingAsync(string queue, int deliveries)
    {
        using var stop = new CancellationTokenSource();
        var handler = new QueueHandler(job =>
        {
            if (--deliveries == 0) stop.Cancel();
            _ = job.CompleteAsync(async tx =>
            {
                await tx.GetAsync(queue);
                if (job.Payload == "bad") throw new InvalidOperationException("no ink");
                await tx.AddAsync($"{queue}/done");
            });
            return Task.CompletedTask;
        });
        await RunAsync(new ServiceCollection().AddSingleton(handler).AddKvStoreQueueWorker<QueueHandler>(queue,
            options => (options.TimeToLive, options.Queue) = (Ttl, new() { MaxAttempts = 1 })), stop.Token);
    }

    public Task<bool> TryEnqueueAsync(string queue, string job, string payload, double delay = 0) =>
        Queue(queue).TryEnqueueAsync(job, payload, TimeSpan.FromSeconds(delay));

    public Task<List<bool>> TryEnqueueInTransactionAsync(string queue, string[] jobs) =>
        connection.Client.RunAsync(async tx =>
        {
            List<bool> added = [];
            foreach (var job in jobs) added.Add(await Queue(queue).TryEnqueueInAsync(tx, job, "job"));
            return added;
        });

    public async Task<List<bool>> CompleteWithSuccessorsAsync(string queue, string[] jobs)
    {
        List<bool> added = [];
        await connection.Held<KvWorkItem>(queue).CompleteAsync(async tx =>
        {
            added.Clear();
            foreach (var job in jobs) added.Add(await Queue(queue).TryEnqueueInAsync(tx, job, "job"));
        });
        return added;
    }

    public Task EnqueueInTransactionAsync(string queue, string job, string payload) =>
        connection.Client.RunAsync(tx => Queue(queue).TryEnqueueInAsync(tx, job, payload));

    public Task<bool> CancelJobAsync(string queue, string job) => Queue(queue).CancelAsync(job);

    public async Task<long> ScheduleAsync(string name, string job, string cron, string? timeZone = null,
        bool runsAll = false)
    {
        // Earlier releases take a zone only as an object, of which all releases use only the id.
        var zone = timeZone is null ? null : TimeZoneInfo.CreateCustomTimeZone(timeZone, TimeSpan.Zero, null, null);
        var schedule = KvSchedule.Cron(cron, zone)
            with { MissedRuns = runsAll ? KvMissedRuns.RunAll : KvMissedRuns.RunLatest, MaxAttempts = 1 };
        return (await Scheduler(name).ScheduleAsync(job, schedule)).ToUnixTimeMilliseconds();
    }

    public async Task<object> ScheduledJobsAsync(string name) => await Scheduler(name).ListAsync().Select(job =>
        (object?[])
        [
            job.Name, job.Cron, job.TimeZone, job.IsPaused, job.NextRun.ToUnixTimeMilliseconds(),
            job.LastRun?.ToUnixTimeMilliseconds(), job.LastError,
        ]).ToListAsync();

    public Task ScheduleOnceAsync(string name, string job, long at, string payload) => Scheduler(name).ScheduleAsync(
        job, KvSchedule.Once(DateTimeOffset.FromUnixTimeMilliseconds(at)) with { MaxAttempts = 1 }, payload);

    public async Task<object> FailedRunsAsync(string name) => await Scheduler(name).ListFailuresAsync().Select(each =>
        (object[])
        [
            each.Job, new KvBytes(each.Payload).ToString(), each.ScheduledFor.ToUnixTimeMilliseconds(), each.Attempts,
            each.Reason,
        ]).ToListAsync();

    public Task<bool> PauseJobAsync(string name, string job) => Scheduler(name).PauseAsync(job);

    public Task<bool> ResumeJobAsync(string name, string job) => Scheduler(name).ResumeAsync(job);

    public Task<bool> RunJobNowAsync(string name, string job) => Scheduler(name).RunNowAsync(job);

    public Task<bool> DeleteJobAsync(string name, string job) => Scheduler(name).DeleteAsync(job);

    public async Task<object?> TakeRunAsync(string name, double wait = 0)
    {
        var options = LockCommands.OptionsOf(Connection.LongTtl, wait);
        var run = wait == 0 ? await Scheduler(name).TryTakeAsync(options) : await Scheduler(name).TakeAsync(options);
        if (run is null) return null;
        connection.Hold(name, run);
        return new { Id = run.Job, run.Attempt, ScheduledFor = run.ScheduledFor.ToUnixTimeMilliseconds() };
    }

    public Task FailRunAsync(string name, string reason) => connection.Held<KvJobRun>(name).FailAsync(reason);

    public async Task<string> WorkOneRunAsync(string name)
    {
        using var stop = new CancellationTokenSource();
        var seen = "";
        var handler = new RunHandler(run =>
        {
            seen = run.Job;
            stop.Cancel();
            return run.CompleteAsync(async tx => await tx.AddAsync($"{name}/done"));
        });
        await RunAsync(new ServiceCollection().AddSingleton(handler)
            .AddKvStoreSchedulerWorker<RunHandler>(name, options => options.TimeToLive = Ttl), stop.Token);
        return seen;
    }

    private async Task RunAsync(IServiceCollection services, CancellationToken stop)
    {
        await using var provider = services.AddSingleton<IKvClient>(connection.Client).BuildServiceProvider();
        var worker = (BackgroundService)provider.GetRequiredService<IHostedService>();
        await worker.StartAsync(stop);
        await worker.ExecuteTask!;
    }

    private KvWorkQueue Queue(string name) => new(connection.Client, name);

    private KvScheduler Scheduler(string name) => new(connection.Client, name);

    private sealed class QueueHandler(Func<KvWorkItem, Task> handle) : IKvJobHandler
    {
        public Task HandleAsync(KvWorkItem job, CancellationToken cancellationToken) => handle(job);
    }

    private sealed class RunHandler(Func<KvJobRun, Task> handle) : IKvScheduledJobHandler
    {
        public Task HandleAsync(KvJobRun run, CancellationToken cancellationToken) => handle(run);
    }
}
