using System.Diagnostics.CodeAnalysis;
using KvStore.Client.Internal.Hosting;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Client;

/// <summary>Registers background workers that handle the jobs of a work queue.</summary>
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
        if (options.Concurrency is < 1 or > ConcurrencyMax)
            throw new KvInvalidArgumentException(
                $"{nameof(options.Concurrency)} is {options.Concurrency}; it must be from 1 to 10,000.");
        if (options.TimeToLive < KvLeases.TimeToLiveMin || options.TimeToLive > KvLeases.TimeToLiveMax)
            throw new KvInvalidArgumentException(
                $"{nameof(options.TimeToLive)} is {options.TimeToLive}; it must be from 1 s to 9,000,000,000 s.");
        services.TryAddScoped<THandler>();
        return services.AddSingleton<IHostedService>(provider => new QueueWorkerService<THandler>(queue, options,
            options.Client is null
                ? provider.GetRequiredService<IKvClient>()
                : provider.GetRequiredKeyedService<IKvClient>(options.Client),
            provider.GetRequiredService<IServiceScopeFactory>(),
            provider.GetService<ILoggerFactory>()));
    }
}
