using KvStore.Client.Recipes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.Client.Tests.RealServer;

public sealed class SchedulerWorkerTests(SingleNode node) : SharedNode(node)
{
    [Fact]
    public async Task A_definition_that_is_refused_permanently_fails_the_service()
    {
        await Client.PutAsync("scheduler/s/jobs/tick", "not a job");
        await using var services = new ServiceCollection().AddSingleton<IKvClient>(Client)
            .AddKvStoreSchedulerWorker<Handler>("s", options => options.Schedule("tick", KvSchedule.Cron("0 * * * *")))
            .BuildServiceProvider();
        var worker = (BackgroundService)services.GetRequiredService<IHostedService>();

        await worker.StartAsync(default);

        var error = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => worker.ExecuteTask!.WaitAsync(Patiently.Limit));
        Assert.Contains("jobs/tick", error.Message, StringComparison.Ordinal);
    }

    private sealed class Handler : IKvScheduledJobHandler
    {
        public Task HandleAsync(KvJobRun run, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
