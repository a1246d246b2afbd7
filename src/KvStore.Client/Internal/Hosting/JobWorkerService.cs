using KvStore.Client.Internal.Recipes;
using KvStore.Client.Internal.Recipes.Jobs;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Client.Internal.Hosting;

/// <summary>Takes jobs until the host stops, and ends each attempt according to the result of its handler.</summary>
internal sealed class JobWorkerService<TJob>(JobWorkerPlan<TJob> plan, IKvClient client, IServiceScopeFactory scopes,
    ILoggerFactory? loggers) : BackgroundService where TJob : class, IJobAttempt
{
    private readonly RecipeEnvironment _environment = new(client);
    private readonly ILogger _log =
        new GuardedLogger((loggers ?? NullLoggerFactory.Instance).CreateLogger(plan.Category));

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await RetryAsync(plan.Prepare, IsPermanent, stoppingToken).ConfigureAwait(false);
        await Task.WhenAll(Enumerable.Range(0, plan.Concurrency).Select(async _ =>
        {
            while (!stoppingToken.IsCancellationRequested)
                await RetryAsync(WorkAsync, static _ => false, stoppingToken).ConfigureAwait(false);
        })).ConfigureAwait(false);
    }

    /// <summary>
    /// Whether a definition needs a change of the program, its role or the stored job. Other refusals pass, such as
    /// those of a standby, a full disk or a keyspace that has yet to be created.
    /// </summary>
    private static bool IsPermanent(Exception error) => error is KvInvalidArgumentException
        or KvPermissionDeniedException { IsDeniedByRole: true }
        or KvPreconditionFailedException { Reason: KvErrorReason.None };

    /// <summary>Repeats a step until it succeeds, its error is fatal, or the host stops.</summary>
    private async Task RetryAsync(Func<CancellationToken, Task> step, Func<Exception, bool> isFatal,
        CancellationToken stoppingToken)
    {
        for (var failures = 0; !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                await step(stoppingToken).ConfigureAwait(false);
                return;
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e) when (!isFatal(e))
            {
                JobWorkerLogMessages.CallFailed(_log, plan.Kind, plan.Name, e);
                await Task.Delay(_environment.PauseAfter(e, failures++), _environment.Time, stoppingToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task WorkAsync(CancellationToken stoppingToken)
    {
        var job = await plan.Take(stoppingToken).ConfigureAwait(false);
        await using (job.ConfigureAwait(false)) await AttemptAsync(job, stoppingToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs the handler for one job and records its result. The result is recorded even while the host is stopping, so
    /// that finished work is not repeated.
    /// </summary>
    private async Task AttemptAsync(TJob job, CancellationToken stoppingToken)
    {
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, job.Lock.Lost);
        var isDelivered = false;
        try
        {
            var scope = scopes.CreateAsyncScope();
            await using var disposal = scope.ConfigureAwait(false);
            var handle = plan.Handler(scope.ServiceProvider);
            stoppingToken.ThrowIfCancellationRequested();
            if (job.Lock.SafeFor == TimeSpan.Zero)
            {
                JobWorkerLogMessages.Lost(_log, job.Name, plan.Kind, plan.Name);
                await job.PutBackAsync().ConfigureAwait(false);
                return;
            }
            isDelivered = true;
            await handle(job, attempt.Token).ConfigureAwait(false);
            // The handler may have forgotten to await its call. Completing the job here would drop that call's writes.
            // If the call has already failed, the handler is assumed to have caught its error.
            if (job.Lock.Ending is { IsCompleted: false } ending) await ending.ConfigureAwait(false);
        }
        catch when (!isDelivered)
        {
            await job.PutBackAsync().ConfigureAwait(false);
            throw;
        }
        catch (OperationCanceledException) when (attempt.IsCancellationRequested)
        {
            if (!stoppingToken.IsCancellationRequested) JobWorkerLogMessages.Lost(_log, job.Name, plan.Kind, plan.Name);
            await job.Lock.ReleaseAsync(JobReleaseReason.Returned).ConfigureAwait(false);
            return;
        }
        catch (Exception e)
        {
            JobWorkerLogMessages.AttemptFailed(_log, job.Number, job.MaxAttempts, job.Name, plan.Kind, plan.Name, e);
            if (!job.Lock.IsReleased)
                await job.FailAsync($"{e.GetType()}: {e.Message}", CancellationToken.None).ConfigureAwait(false);
            return;
        }
        if (!job.Lock.IsReleased) await job.CompleteAsync(CancellationToken.None).ConfigureAwait(false);
    }
}
