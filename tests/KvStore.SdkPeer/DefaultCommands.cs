using KvStore.Client;
using KvStore.Client.Recipes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.SdkPeer;

/// <summary>The manual's simplest examples, which pass no option.</summary>
internal sealed class DefaultCommands(Connection connection)
{
    private KvClient Client => connection.Client;

    public async Task<string?> PutWithDefaultLeaseAsync(string key)
    {
        await using var lease = await Client.Leases.GrantAsync(TimeSpan.FromSeconds(10));
        await Client.PutAsync(key, "here", new KvWriteOptions { Lease = lease.Id });
        return (await Client.GetAsync(key))?.ValueText;
    }

    public async Task PutWithDefaultLockAsync(string name, string value)
    {
        await using var held = await Client.Locks.AcquireAsync(name);
        await Client.PutAsync(name, value, new KvWriteOptions { Fence = held.Fence });
    }

    public async Task PutAsDefaultLeaderAsync(string name, string value)
    {
        await using var leadership = await Client.Elections.CampaignAsync(name, value);
        await Client.PutAsync(name, value, new KvWriteOptions { Fence = leadership.Fence });
    }

    public async Task<string> CompleteDefaultJobAsync(string queue)
    {
        await using var job = await new KvWorkQueue(Client, queue).TakeAsync();
        await job.CompleteAsync();
        return job.Payload.ToString();
    }

    public async Task<string?> WorkDefaultJobAsync(string queue)
    {
        using var stop = new CancellationTokenSource();
        var handler = new StoppingHandler(stop);
        await using var services = new ServiceCollection().AddSingleton<IKvClient>(Client).AddSingleton(handler)
            .AddKvStoreQueueWorker<StoppingHandler>(queue).BuildServiceProvider();

        var worker = (BackgroundService)services.GetRequiredService<IHostedService>();
        await worker.StartAsync(stop.Token);
        await worker.ExecuteTask!;
        return handler.Payload;
    }

    public async Task<string> CompleteDefaultRunAsync(string name, string job)
    {
        var scheduler = new KvScheduler(Client, name);
        await scheduler.ScheduleAsync(job, KvSchedule.Cron("0 3 * * *"));
        await scheduler.RunNowAsync(job);

        await using var run = await scheduler.TakeAsync();
        await run.CompleteAsync();
        return run.Job;
    }

    public async Task<string?[]> FirstDefaultChangeAsync(string prefix)
    {
        var change = await Client.WatchAsync(prefix).SelectMany(batch => batch.Events).FirstAsync();
        return [change.KeyText, change.ValueText];
    }

    private sealed class StoppingHandler(CancellationTokenSource stop) : IKvJobHandler
    {
        public string? Payload { get; private set; }

        public Task HandleAsync(KvWorkItem job, CancellationToken cancellationToken)
        {
            Payload = job.Payload.ToString();
            stop.Cancel();
            return Task.CompletedTask;
        }
    }
}
