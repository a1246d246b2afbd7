using KvStore.Client.Internal.Recipes;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Client.Internal.Hosting;

/// <summary>Takes jobs until the host stops, and ends each attempt according to the result of its handler.</summary>
internal sealed class QueueWorkerService<THandler>(string name, KvQueueWorkerOptions options, IKvClient client,
    IServiceScopeFactory scopes, ILoggerFactory? loggers) : BackgroundService
    where THandler : class, IKvJobHandler
{
    private readonly ILogger _log =
        new GuardedLogger((loggers ?? NullLoggerFactory.Instance).CreateLogger("KvStore.Client.QueueWorker"));

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        Task.WhenAll(Enumerable.Range(0, options.Concurrency).Select(_ => WorkAsync(stoppingToken)));

    private async Task WorkAsync(CancellationToken stoppingToken)
    {
        var (queue, environment) = (new KvWorkQueue(client, name, options.Queue), new RecipeEnvironment(client));
        var locking = new KvLockOptions { TimeToLive = options.TimeToLive };
        for (var failures = 0; !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                var job = await queue.TakeAsync(locking, stoppingToken).ConfigureAwait(false);
                await using (job.ConfigureAwait(false)) await AttemptAsync(job, stoppingToken).ConfigureAwait(false);
                failures = 0;
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                QueueWorkerLogMessages.CallFailed(_log, name, e);
                await Task.Delay(environment.PauseAfter(e, failures++), environment.Time, stoppingToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>
    /// Runs the handler for one job and records its result. The result is recorded even while the host is stopping, so
    /// that finished work is not repeated.
    /// </summary>
    private async Task AttemptAsync(KvWorkItem job, CancellationToken stoppingToken)
    {
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, job.Lost);
        var isDelivered = false;
        try
        {
            var scope = scopes.CreateAsyncScope();
            await using var disposal = scope.ConfigureAwait(false);
            var handler = scope.ServiceProvider.GetRequiredService<THandler>();
            stoppingToken.ThrowIfCancellationRequested();
            isDelivered = true;
            await handler.HandleAsync(job, attempt.Token).ConfigureAwait(false);
        }
        catch when (!isDelivered)
        {
            await job.PutBackAsync().ConfigureAwait(false);
            throw;
        }
        catch (OperationCanceledException) when (attempt.IsCancellationRequested)
        {
            if (!stoppingToken.IsCancellationRequested) QueueWorkerLogMessages.Lost(_log, job.Id, name);
            await job.ReturnAsync().ConfigureAwait(false);
            return;
        }
        catch (Exception e)
        {
            QueueWorkerLogMessages.AttemptFailed(_log, job.Attempt, options.Queue.MaxAttempts, job.Id, name, e);
            if (!job.HasEnded)
                await job.FailAsync($"{e.GetType()}: {e.Message}", CancellationToken.None).ConfigureAwait(false);
            return;
        }
        if (!job.HasEnded) await job.CompleteAsync(CancellationToken.None).ConfigureAwait(false);
    }
}
