using System.Diagnostics.CodeAnalysis;
using KvStore.Client.Internal.Hosting;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Internal.Recipes.Jobs;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Client;

/// <summary>Registers background workers that handle the jobs of a work queue or a scheduler.</summary>
public static class KvStoreQueueServices
{
    private const int ConcurrencyMax = 10_000;

    /// <summary>
    /// Adds a hosted service that takes jobs from a queue and passes them to a handler. Each attempt has its own
    /// service scope and handler. An unreachable cluster does not prevent the host from starting.
    /// </summary>
    /// <param name="services">The service collection, which also needs an <see cref="IKvClient"/>.</param>
    /// <param name="queue">The queue's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    /// <exception cref="KvInvalidArgumentException">The name or an option is invalid.</exception>
    public static IServiceCollection AddKvStoreQueueWorker<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        this IServiceCollection services, string queue, Action<KvQueueWorkerOptions>? configure = null)
        where THandler : class, IKvJobHandler
    {
        ArgumentNullException.ThrowIfNull(services);
        RecipeNames.Part(queue, "queue name");
        var options = new KvQueueWorkerOptions();
        configure?.Invoke(options);
        ArgumentNullException.ThrowIfNull(options.Queue);
        options.Queue.Checked();
        var locking = LockOptionsOf(options.Concurrency, options.TimeToLive);
        services.TryAddScoped<THandler>();
        return AddWorker(services, options.Client, client =>
        {
            var jobs = new KvWorkQueue(client, queue, options.Queue);
            return new JobWorkerPlan<KvWorkItem>("queue", queue, "KvStore.Client.QueueWorker", options.Concurrency,
                token => jobs.TakeAsync(locking, token), scope => scope.GetRequiredService<THandler>().HandleAsync);
        });
    }

    /// <summary>
    /// Adds a hosted service that defines the jobs of <see cref="KvSchedulerWorkerOptions.Schedule"/>, and then passes
    /// the due occurrences of all jobs of a scheduler to a handler. Each attempt has its own service scope and handler.
    /// An unreachable cluster neither prevents the host from starting nor stops it. A definition that is invalid or not
    /// permitted fails the service, which by default stops the host.
    /// </summary>
    /// <param name="services">The service collection, which also needs an <see cref="IKvClient"/>.</param>
    /// <param name="scheduler">The scheduler's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    /// <exception cref="KvInvalidArgumentException">The name or an option is invalid.</exception>
    public static IServiceCollection AddKvStoreSchedulerWorker<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        this IServiceCollection services, string scheduler, Action<KvSchedulerWorkerOptions>? configure = null)
        where THandler : class, IKvScheduledJobHandler
    {
        ArgumentNullException.ThrowIfNull(services);
        RecipeNames.Part(scheduler, "scheduler name");
        var options = new KvSchedulerWorkerOptions();
        configure?.Invoke(options);
        var locking = LockOptionsOf(options.Concurrency, options.TimeToLive);
        services.TryAddScoped<THandler>();
        return AddWorker(services, options.Client, client =>
        {
            var jobs = new KvScheduler(client, scheduler);
            return new JobWorkerPlan<KvJobRun>("scheduler", scheduler, "KvStore.Client.SchedulerWorker",
                options.Concurrency, token => jobs.TakeAsync(locking, token),
                scope => scope.GetRequiredService<THandler>().HandleAsync)
            {
                Prepare = token => Task.WhenAll(options.Jobs.Select(
                    job => jobs.ScheduleAsync(job.Key, job.Value.Schedule, job.Value.Payload, token))),
            };
        });
    }

    private static KvLockOptions LockOptionsOf(int concurrency, TimeSpan timeToLive)
    {
        if (concurrency is < 1 or > ConcurrencyMax)
            throw new KvInvalidArgumentException($"Concurrency is {concurrency}; it must be from 1 to 10,000.");
        if (timeToLive < KvLeases.TimeToLiveMin || timeToLive > KvLeases.TimeToLiveMax)
            throw new KvInvalidArgumentException(
                $"TimeToLive is {timeToLive}; it must be from 1 s to 9,000,000,000 s.");
        return new() { TimeToLive = timeToLive };
    }

    private static IServiceCollection AddWorker<TJob>(IServiceCollection services, string? clientName,
        Func<IKvClient, JobWorkerPlan<TJob>> plan) where TJob : class, IJobAttempt =>
        services.AddSingleton<IHostedService>(provider =>
        {
            var client = clientName is null ? provider.GetRequiredService<IKvClient>()
                : provider.GetRequiredKeyedService<IKvClient>(clientName);
            return new JobWorkerService<TJob>(plan(client), client, provider.GetRequiredService<IServiceScopeFactory>(),
                provider.GetService<ILoggerFactory>());
        });
}
