using KvStore.Client.Elections;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Locks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Client.Internal.Hosting;

/// <summary>
/// Campaigns until the host stops, and runs a worker during each leadership. The leadership is resigned only after the
/// worker has returned, so two workers overlap only if one outlives its lease.
/// </summary>
internal sealed class SingletonService<TWorker>(string name, KvSingletonOptions options, IKvClient client,
    IServiceScopeFactory scopes, ILoggerFactory? loggers) : BackgroundService
    where TWorker : class, IKvSingletonWorker
{
    private readonly ILogger _log =
        new GuardedLogger((loggers ?? NullLoggerFactory.Instance).CreateLogger("KvStore.Client.Singleton"));

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var time = new RecipeEnvironment(client).Time;
        var instance = $"{Environment.MachineName}:{Environment.ProcessId}";
        var campaign = new KvLockOptions { TimeToLive = options.TimeToLive };
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                var leadership =
                    await client.Elections.CampaignAsync(name, instance, campaign, stoppingToken).ConfigureAwait(false);
                await LeadAsync(leadership, stoppingToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                SingletonLogMessages.Failed(_log, name, options.RestartDelay, e);
                await Task.Delay(options.RestartDelay, time, stoppingToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task LeadAsync(KvLeadership leadership, CancellationToken stoppingToken)
    {
        SingletonLogMessages.Elected(_log, name, leadership.FencingToken);
        using var term = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, leadership.Lost);
        try
        {
            var scope = scopes.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
            {
                var worker = scope.ServiceProvider.GetRequiredService<TWorker>();
                leadership.Lost.ThrowIfCancellationRequested();
                await worker.RunAsync(leadership.Fence, term.Token).ConfigureAwait(false);
            }
            // The worker has finished, but this instance keeps the leadership. If it resigned, another instance would
            // be elected and would repeat the finished work.
            await Ambient.Delay(Timeout.InfiniteTimeSpan, term.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
            when (term.IsCancellationRequested || leadership.Lost.IsCancellationRequested)
        {
            if (!stoppingToken.IsCancellationRequested) SingletonLogMessages.Lost(_log, name);
        }
        finally
        {
            await leadership.AbandonAsync().ConfigureAwait(false);
        }
    }
}
